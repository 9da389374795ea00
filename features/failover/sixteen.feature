Feature: Sixteen members
  As many as Corosync is used with: in virtual time, as no two cores run them in real time.

  @virtual @fencing
  Scenario: The node that serves loses its power, and fifteen agree on who is next
    Given the topology "web-16" is up and "web" is answering
    When the power of the active node is cut
    Then the active node is fenced within 60 seconds
    And "web" relocates to the standby within 75 seconds
    And nothing was taken over before the fencing
    And the surviving partition has quorum

  @virtual @fencing @quorum
  Scenario: Two halves of eight: the one with the tie breaker fences the other, and goes on
    Given the topology "web-16" is up and "web" is answering
    When the heartbeat network splits into two halves
    Then "web" answers within 75 seconds
    And the surviving partition has quorum
    And no service ran without quorum
    And the VIP never had two owners

  @virtual
  Scenario: The cluster software of sixteen is restarted, one after the other
    Given the topology "web-16" is up and "web" is answering
    When the cluster software is restarted on one node after the other, recovering within 120 seconds each time
    Then "web" answers within 75 seconds
    And nobody is fenced

  @virtual
  Scenario: A rolling restart of sixteen, a quarter at a time
    Given the topology "web-16" is up and "web" is answering
    When the cluster software is restarted on 4 nodes at a time, recovering within 120 seconds each time
    Then "web" answers within 75 seconds
    And nobody is fenced
    And no service ran without quorum
