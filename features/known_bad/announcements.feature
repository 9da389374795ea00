Feature: Unannounced VIP moves
  A router caches an ARP entry for minutes. It learns of a VIP's new owner only if that node announces the address.

  @known_bad
  Scenario: An unannounced VIP move cuts off clients behind a router
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {mistakes: [not-announced], failover_budget: 20s}}
      """
    And the invariant "new owner announces itself" is expected to be violated
    And the invariant "clients behind a router" is expected to be violated
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And the invariant "new owner announces itself" is violated within 30 seconds
    And the invariant "clients behind a router" is violated within 60 seconds

  @control
  Scenario: Clients behind a router follow an announced VIP move
    Given the topology "web-iscsi" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And "web" answers clients behind a router within 30 seconds
    And the new owner announced itself

  @control
  Scenario Outline: keepalived and Heartbeat announce a VIP move
    Given the topology "<topology>" is up and "<service>" is answering
    When the power of the active node is cut
    Then "<service>" answers clients behind a router within 40 seconds
    And the new owner announced itself

    Examples:
      | topology           | service |
      | lvs-keepalived     | web     |
      | haproxy-keepalived | web     |
      | web-nfs-heartbeat  | web     |
