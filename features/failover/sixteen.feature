Feature: Sixteen members
  A large Corosync cluster. These scenarios use virtual time, because a small host cannot run sixteen nodes in real
  time.

  @slow @virtual @fencing
  Scenario: The service fails over when the active one of sixteen nodes loses power
    Given the topology "web-16" is up and "web" is answering
    When the power of the active node is cut
    Then the active node is fenced within 60 seconds
    And "web" relocates to the standby within 75 seconds
    And nothing was taken over before the fencing
    And the surviving partition has quorum

  @slow @virtual @fencing @quorum
  Scenario: In an even split the half with the tie breaker keeps the service
    Given the topology "web-16" is up and "web" is answering
    When the heartbeat network splits into two halves
    Then "web" answers within 75 seconds
    And the surviving partition has quorum
    And no service ran without quorum
    And the VIP never had two owners

  @slow @virtual
  Scenario: A rolling restart of one node at a time causes no fencing
    Given the topology "web-16" is up and "web" is answering
    When the cluster software is restarted on one node after the other, recovering within 120 seconds each time
    Then "web" answers within 75 seconds, counted from "is restarted"
    And nobody is fenced

  @slow @virtual
  Scenario: A rolling restart of four nodes at a time causes no fencing
    Given the topology "web-16" is up and "web" is answering
    When the cluster software is restarted on 4 nodes at a time, recovering within 120 seconds each time
    Then "web" answers within 75 seconds, counted from "is restarted"
    And nobody is fenced
    And no service ran without quorum
