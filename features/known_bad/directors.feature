Feature: VRRP split brain
  VRRP has no fencing: a director becomes master when it receives no advertisements of higher priority. The exception is
  a director that has lost the carrier on the VRRP link, where keepalived releases the address.

  @known_bad
  Scenario: Both directors take the VIP when the switch between them fails
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {adverts_on: heartbeat}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the active node and the standby don't hear each other any more on the heartbeat network
    Then the invariant "single VIP owner" is violated within 10 seconds
    And the invariant "fence before takeover" is violated within 10 seconds

  @known_bad
  Scenario: Both directors take the VIP when VRRP advertisements are dropped
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {adverts_on: heartbeat}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the vrrp packets on the heartbeat network are dropped
    Then the invariant "fence before takeover" is violated within 10 seconds
    And the invariant "single VIP owner" is violated within 10 seconds

  @known_bad
  Scenario Outline: Killing all keepalived processes leaves the VIP on two nodes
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
