Feature: Several at once, one by one, again and again
  Faults that have an order, or no end.

  Scenario: A daemon that dies again and again
    Given the topology "web-iscsi" is up and "web" is answering
    When the daemon "pacemaker-attrd" dies again and again on the standby
    And the daemon "pacemaker-attrd" is left alone on the standby
    Then the cluster has recovered within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: Heartbeat cables cut one by one, and plugged in in another order
    Given the topology "web-iscsi" is up and "web" is answering
    When the heartbeat network of every node is cut, one by one, 0.5 seconds apart
    And somebody is fenced within 20 seconds
    And the cut cables are plugged in again, the last one first
    Then "web" answers within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: The active node is reset, and its boot takes its time
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node is reset, and takes 15 seconds longer to boot
    Then "web" relocates to the standby within 40 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  Scenario: The whole room loses its power, and gets it back
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: no node has power
    When the power of all cluster nodes is cut at once
    And the cluster nodes are switched on
    Then "web" answers within 120 seconds
    And the file system was never mounted on two nodes

  @fencing
  Scenario: The power goes one by one
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: no node has power
    When the power of the cluster nodes is cut one by one, 4 seconds apart
    And the cluster nodes are switched on
    Then "web" answers within 120 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: The configuration is changed in the middle of a failure
    Given the topology "web-iscsi" is up and "web" is answering
    And 200 ms after fencing starts: the property "cluster-recheck-interval" of the cluster is changed to "73s"
    When the active node hangs
    And all scheduled steps have run within 40 seconds
    Then "web" relocates to the standby within 40 seconds
    And nothing was taken over before the fencing

  @quorum
  Scenario: The cluster expects more votes than there are
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And an outage of "webservice" is expected: two of five have no quorum
    When the cluster is told to expect 5 votes
    And the power of the second standby is cut
    Then the active node loses quorum within 10 seconds
    And "webservice" runs nowhere within 30 seconds
    # with wait_for_all the right number alone is not enough: votequorum then waits for the third one again
    When all faults are healed
    Then "webservice" answers within 90 seconds
    And no service ran without quorum

  @fencing @quorum
  Scenario: A node that was evicted comes back and joins
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the heartbeat network splits into the active node and the others
    Then the active node is fenced within 20 seconds
    And "webservice" relocates to the standby within 40 seconds
    When the partition is healed
    Then the cluster has recovered within 90 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing
