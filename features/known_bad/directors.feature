Feature: Directors that do not hear each other
  VRRP fences nobody: who hears no better one is master. (Who has lost the carrier of the link with the adverts is not:
  keepalived gives the address up.)

  @known_bad
  Scenario: The switch between the directors is lost, and both take the address
    Given the topology "lvs-keepalived" is up and "web" is answering
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the active node and the standby don't hear each other any more on the heartbeat network
    Then the invariant "single VIP owner" is violated within 10 seconds
    And the invariant "fence before takeover" is violated within 10 seconds

  @known_bad
  Scenario: The adverts alone are dropped and both directors take the address
    Given the topology "lvs-keepalived" is up and "web" is answering
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the vrrp packets on the heartbeat network are dropped
    Then the invariant "fence before takeover" is violated within 10 seconds
    And the invariant "single VIP owner" is violated within 10 seconds

  @known_bad
  Scenario Outline: keepalived is killed with its children and leaves its address
    Given the topology "<topology>" is up and "web" is answering
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When all processes of the daemon "keepalived" are killed on the active node
    Then the invariant "fence before takeover" is violated within 10 seconds
    And the invariant "single VIP owner" is violated within 10 seconds

    Examples:
      | topology           |
      | lvs-keepalived     |
      | haproxy-keepalived |
