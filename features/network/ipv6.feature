Feature: IPv6 service addresses
  A new owner announces the address with a neighbour advertisement. First it checks that no other host has the address.

  @fencing
  Scenario: An IPv6 address moves to the standby after a fencing
    Given the topology "web-ipv6" is up and "web" is answering
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the VIP never had two owners
    And duplicate address detection never failed

  # Without fencing, the standby starts the address while the active node still has it.
  @known_bad
  Scenario: An overlap leaves an IPv6 address unusable on its new owner
    Given the topology "web-ipv6" is up and "web" is answering, with
      """
      fencing: {method: none, delay: {rs-02: 0s}}
      stack: {resource_defaults: {failure-timeout: 0s}}
      """
    And the invariant "failover budget" is expected to be violated
    When the heartbeat network of the active node is cut
    Then duplicate address detection fails on the standby within 20 seconds
    When the power of the active node is cut
    Then "web" does not answer for 20 seconds, counted from "the power of"

  # keepalived adds its addresses without duplicate address detection.
  @known_bad
  Scenario: keepalived keeps an IPv6 address usable after two masters have overlapped
    Given the topology "haproxy-keepalived" is up and "web" is answering, with
      """
      networks: {service: {subnet6: "fd00:71::/64"}}
      # Otherwise the master that stays may never hear of the other, and the router keeps that one's MAC address.
      stack: {extra: {global_defs: {vrrp_higher_prio_send_advert: "true"}}}
      services:
        web:
          group:
            - {kind: vip, address: "fd00:71::1000"}
            - {kind: daemon, name: haproxy, real_servers: [www1, www2]}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    When the service network splits into two halves
    Then the invariant "single VIP owner" is violated within 10 seconds
    When all faults are healed
    Then the cluster has recovered within 20 seconds
    And duplicate address detection never failed
