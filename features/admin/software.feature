Feature: Stopping and starting the cluster software
  An administrator stops and starts the cluster software in different orders, at bad moments, and while services run.

  Scenario: A restart of all nodes in maintenance mode leaves the service running
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster is put into maintenance mode
    And the cluster software is stopped on all nodes at once
    Then "web" stays on the active node for 2 seconds
    When the cluster software is started on all nodes at once
    And the cluster is taken out of maintenance mode
    Then the cluster has recovered within 60 seconds
    And "web" stays on the active node for 2 seconds
    And nobody is fenced
    And the outage of "web" was at most 0.5 seconds
    And no node has core files, crashes, full disks or empty logs

  Scenario: The cluster recovers from a stop and start of all nodes at once
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: nobody is left who could run it
    When the cluster software is stopped on all nodes at once
    And the cluster software is started on all nodes at once
    Then the cluster has recovered within 90 seconds, counted from "is started on all nodes"
    And nobody is fenced
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  Scenario: The cluster recovers from a stop and start of one node after the other
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: nobody is left who could run it
    When the cluster software is stopped on one node after the other
    And the cluster software is started on one node after the other
    Then the cluster has recovered within 90 seconds, counted from "is started on one node"
    And nobody is fenced
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  Scenario: The active node leaves and rejoins without fencing
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster software of the active node is stopped
    Then "web" relocates to the standby within 40 seconds
    When the cluster software of the active node is started again
    Then the cluster has recovered within 60 seconds
    And "web" stays on the standby for 2 seconds
    And nobody is fenced
    And the file system was never mounted on two nodes

  Scenario Outline: A node rejoins after its start is interrupted at <seconds> seconds
    Given the topology "web-iscsi" is up and "web" is answering
    When the start of the cluster software of the standby is interrupted after <seconds> seconds
    And the cluster software of the standby is started again
    Then the cluster has recovered within 60 seconds
    And "web" stays on the active node for 1 second
    And nobody is fenced

    Examples:
      | seconds |
      | 0.2     |
      | 2       |

  Scenario: A node that lost its configuration gets it back from the cluster
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster software of the standby is stopped and loses its configuration
    And the cluster software of the standby is started again
    Then the cluster has recovered within 60 seconds
    And all nodes have the same configuration
    And "web" stays on the active node for 1 second
    And nobody is fenced

  # With admin_epoch 0, the empty configuration would count as newer once the DC has added to it.
  Scenario: The configuration survives when a node without one becomes DC first
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: no node runs the cluster software
    When the cluster software of the standby is stopped and loses its configuration
    And the power of the active node is cut
    And corosync is started again on the standby
    And pacemaker is started again on the standby
    # Without a configuration, dc-deadtime has its default of 20 s.
    And 30 seconds pass
    And all faults are healed
    Then "web" answers within 60 seconds, counted from "all faults are healed"
    And all nodes have the same configuration

  @quorum
  Scenario: Random stops and starts near the quorum point are safe
    Given the topology "web-iscsi-3" is up and "webservice" is answering, with
      """
      stack: {quorum: {wait_for_all: false}}
      """
    And an outage of "webservice" is expected: below the majority nobody may serve
    When the cluster software is stopped and started at random near the quorum point, 5 times, seed 7
    And all faults are healed
    Then the cluster has recovered within 90 seconds, counted from "all faults are healed"
    And all nodes have the same configuration
    And no node has core files, crashes, full disks or empty logs
    And no service ran without quorum
    And nobody is fenced
    And the file system was never mounted on two nodes

  Scenario: A rolling restart causes only a short outage
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster software of the standby is stopped
    And the cluster software of the standby is started again
    And the cluster has recovered within 60 seconds
    And "web" is moved to the standby
    Then "web" relocates to the standby within 30 seconds, counted from "is moved"
    When the cluster software of the active node is stopped
    And the cluster software of the active node is started again
    And all faults are healed
    Then the cluster has recovered within 60 seconds, counted from "all faults are healed"
    And "web" stays on the standby for 2 seconds
    And nobody is fenced
    And the outage of "web" was at most 20 seconds
    And the file system was never mounted on two nodes
