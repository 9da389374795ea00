Feature: Loss of the active node
  The active node fails or stops responding. The service moves to another node, but only after the lost node is fenced.

  @smoke @fencing @control
  Scenario: Power-off of the active node relocates the service
    Given the topology "web-iscsi" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing
    And the surviving partition has quorum

  @fencing @control
  Scenario: A hung node is fenced and rejoins safely
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node hangs
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    When the active node wakes up
    Then the active node rejoins within 60 seconds
    And "web" stays on the standby for 2 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  @fencing
  Scenario: A node that resumes while it is being fenced does no harm
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {delay: {rs-01: 4s, rs-02: 4s}}
      """
    When the active node hangs
    And the standby has lost sight of the active node within 10 seconds
    And the active node wakes up
    Then "web" answers within 40 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing

  @fencing
  Scenario: A node whose CPU overload stops its heartbeats is fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When the CPU of the active node is overloaded for 60 seconds
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  @fencing
  Scenario: Killing Corosync gets the active node fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When the daemon "corosync" is killed on the active node
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes

  @fencing
  Scenario Outline: A lost DC is fenced and replaced
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When <what>
    Then the DC is fenced within 20 seconds
    And "webservice" answers within 30 seconds
    And nothing was taken over before the fencing
    And the surviving partition has quorum

    Examples:
      | what                       |
      | the power of the DC is cut |
      | the DC hangs               |
