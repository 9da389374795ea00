Feature: Failing and slow resource operations
  A start or stop operation fails or is slow, or something outside the cluster keeps a mount busy.

  @fencing
  Scenario: A failed stop gets the node fenced and the service moves
    Given the topology "web-iscsi" is up and "web" is answering
    And the stop of "web" fails on the active node
    When "web" is moved to the standby
    Then the active node is fenced within 30 seconds
    And "web" relocates to the standby within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @tour
  Scenario: A slow stop only delays a move
    Given the topology "web-iscsi" is up and "web" is answering
    And the stop of "web" takes 8 seconds longer on the active node
    When "web" is moved to the standby
    Then "web" relocates to the standby within 50 seconds
    And nobody is fenced

  Scenario: A slow start only delays a failover
    Given the topology "web-iscsi" is up and "web" is answering
    And the start of "web" takes 8 seconds longer on the standby
    When the power of the active node is cut
    Then "web" relocates to the standby within 50 seconds

  Scenario: The service recovers from a failed start on the standby
    Given the topology "web-iscsi" is up and "web" is answering
    And the start of "web" fails on the standby
    And an outage of "web" is expected: it is sent where it can't start, and comes back
    When "web" is moved to the standby
    And 20 seconds pass
    And the resource agent of "web" works again on the standby
    Then "web" answers within 90 seconds, counted from "works again"
    And nobody is fenced

  @control
  Scenario: The resource agent kills a process that keeps the mount busy
    Given the topology "web-iscsi" is up and "web" is answering
    When a process keeps the mount of "web" busy on the active node
    And "web" is moved to the standby
    Then "web" relocates to the standby within 45 seconds
    And nobody is fenced

  @fencing
  Scenario: A mount that the kernel keeps busy gets the node fenced
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 75s}}
      """
    When the kernel keeps the mount of "web" busy on the active node
    And "web" is moved to the standby
    Then the active node is fenced within 70 seconds
    And "web" relocates to the standby within 90 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing
