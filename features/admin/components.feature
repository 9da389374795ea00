Feature: Single cluster components and node maintenance
  Corosync runs without Pacemaker, Pacemaker runs without Corosync, or one node is in maintenance mode.

  Scenario: Stopping only Pacemaker moves the service and keeps the node's vote
    Given the topology "web-iscsi" is up and "web" is answering
    When pacemaker alone is stopped on the active node
    Then "web" relocates to the standby within 40 seconds
    And nobody is fenced
    And the surviving partition has quorum
    When pacemaker is started again on the active node
    Then the cluster has recovered within 60 seconds
    And "web" stays on the standby for 2 seconds

  @fencing
  Scenario: Killing only Pacemaker gets the node fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When pacemaker alone is killed on the active node, with all its processes
    Then the active node is fenced within 30 seconds
    And "web" relocates to the standby within 45 seconds
    And nothing was taken over before the fencing
    And the file system was never mounted on two nodes

  @fencing
  Scenario: Stopping Corosync under a running Pacemaker fails the service over
    Given the topology "web-iscsi" is up and "web" is answering
    When corosync alone is stopped on the active node
    Then "web" relocates to the standby within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  Scenario: Restarting Pacemaker on the standby does not interrupt the service
    Given the topology "web-iscsi" is up and "web" is answering
    When pacemaker alone is stopped on the standby
    And 5 seconds pass
    And pacemaker is started again on the standby
    Then the cluster has recovered within 60 seconds
    And "web" was not interrupted
    And nobody is fenced

  Scenario: Maintenance of the active node does not interrupt the service
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 45s}}
      """
    When the active node is put into maintenance
    And 5 seconds pass
    Then "web" was not interrupted
    When the active node is taken out of maintenance
    Then the cluster has recovered within 30 seconds
    And "web" was not interrupted

  Scenario: Maintenance of the standby does not block recovery on the active node
    Given the topology "web-iscsi" is up and "web" is answering
    When the standby is put into maintenance
    And the process of "web" is killed
    Then "web" is restarted in place on the node that serves now within 20 seconds
    And nobody is fenced

  # The fencing is correct: the node's fence device resource was never stopped, so it "is thought to be active there".
  @fencing
  Scenario: A node that left during maintenance mode is fenced when the mode ends
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster is put into maintenance mode
    And the cluster software of the standby is stopped
    And the cluster is taken out of maintenance mode
    Then the standby is fenced within 20 seconds, counted from "taken out of maintenance mode"
    And "web" was not interrupted
