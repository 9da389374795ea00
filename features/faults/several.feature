Feature: Repeated and sequential faults
  Faults that repeat, hit several nodes, or happen in a given order.

  Scenario: The cluster recovers from repeated crashes of a daemon
    Given the topology "web-iscsi" is up and "web" is answering
    When the daemon "pacemaker-attrd" dies again and again on the standby
    And the daemon "pacemaker-attrd" is left alone on the standby
    Then the cluster has recovered within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  Scenario: The cluster recovers after Pacemaker has given up on a daemon
    Given the topology "web-iscsi" is up and "web" is answering
    When the daemon "pacemaker-schedulerd" dies again and again on the standby
    And 55 seconds pass
    And the daemon "pacemaker-schedulerd" is left alone on the standby
    Then the cluster has recovered within 60 seconds

  @fencing
  Scenario: The cluster recovers when heartbeat links are cut and restored in reverse order
    Given the topology "web-iscsi" is up and "web" is answering
    When the heartbeat network of every node is cut, one by one, 0.5 seconds apart
    And somebody is fenced within 20 seconds
    And the cut cables are plugged in again, the last one first
    Then "web" answers within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: The service fails over when the active node is reset and boots slowly
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node is reset, and takes 15 seconds longer to boot
    Then "web" relocates to the standby within 40 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  Scenario: The cluster recovers when all nodes lose power at once
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: no node has power
    When the power of all cluster nodes is cut at once
    And the cluster nodes are switched on
    Then "web" answers within 120 seconds
    And the file system was never mounted on two nodes

  @fencing
  Scenario: The cluster recovers when the nodes lose power one by one
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: no node has power
    When the power of the cluster nodes is cut one by one, 4 seconds apart
    And the cluster nodes are switched on
    Then "web" answers within 120 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: A configuration change during fencing does not disturb the failover
    Given the topology "web-iscsi" is up and "web" is answering
    And 200 ms after fencing starts: the property "cluster-recheck-interval" of the cluster is changed to "73s"
    When the active node hangs
    And all scheduled steps have run within 40 seconds
    Then "web" relocates to the standby within 40 seconds
    And nothing was taken over before the fencing

  @quorum
  Scenario: The service stops when too many expected votes cause loss of quorum
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And an outage of "webservice" is expected: two of five have no quorum
    When the cluster is told to expect 5 votes
    And the power of the second standby is cut
    Then the active node loses quorum within 10 seconds
    And "webservice" runs nowhere within 30 seconds
    When all faults are healed
    Then "webservice" answers within 90 seconds
    And no service ran without quorum

  @fencing @quorum
  Scenario: A node that was fenced in a partition rejoins
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the heartbeat network splits into the active node and the others
    Then the active node is fenced within 20 seconds
    And "webservice" relocates to the standby within 40 seconds
    When the partition is healed
    Then the cluster has recovered within 90 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing
