Feature: Mistakes in keepalived setups
  The two directors or their network are not configured as the administrator intended.

  @known_bad
  Scenario: A switch port that is slow to forward gives the VIP two owners after a boot
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {adverts_on: heartbeat}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    When the active node and the standby don't hear each other any more on the heartbeat network
    And the active node is switched on
    Then the invariant "single VIP owner" is violated within 70 seconds
    And the invariant "fence before takeover" is violated within 70 seconds

  @known_bad
  Scenario: Mismatched virtual router ids give the VIP two owners
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      nodes: {lb2: {rc_local: ["(sleep 20; sed -i 's/virtual_router_id .*/virtual_router_id 99/' /etc/keepalived/keepalived.conf; systemctl restart keepalived) >/dev/null 2>&1 &"]}}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "healthy cluster fences nobody" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    Then the invariant "single VIP owner" is violated within 60 seconds
    And the invariant "fence before takeover" is violated within 60 seconds

  @known_bad
  Scenario: A missing nopreempt causes an unwanted failback
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      nodes:
        lb1: {rc_local: ["(sed -i /nopreempt/d /etc/keepalived/keepalived.conf; systemctl restart keepalived) >/dev/null 2>&1 &"]}
        lb2: {rc_local: ["(sed -i /nopreempt/d /etc/keepalived/keepalived.conf; systemctl restart keepalived) >/dev/null 2>&1 &"]}
      """
    And the invariant "moved only for cause" is expected to be violated
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    When the active node is switched on
    Then "web" relocates to the active node within 60 seconds
    And the invariant "moved only for cause" is violated within 60 seconds

  @control
  Scenario: A failing track script releases the VIP
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {adverts_on: heartbeat, track_scripts: {clients: {script: "/usr/bin/ping -c 1 -W 1 192.168.70.9", interval: 1s, fall: 2, weight: 0}}}
      """
    When the service network of the active node is cut
    Then "web" relocates to the standby within 10 seconds
    And the VIP never had two owners

  @control
  Scenario: A returning director leaves the VIP in place
    Given the topology "lvs-keepalived" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    When the active node is switched on
    Then "web" stays on the standby for 45 seconds
    And the VIP never had two owners

  @known_bad
  Scenario: CPU overload for more than three advertisements gives the VIP two owners
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {advert_interval: 200ms}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the CPU of the active node is overloaded for 5 seconds
    Then the invariant "single VIP owner" is violated within 10 seconds
    And the invariant "fence before takeover" is violated within 10 seconds

  @control
  Scenario: CPU overload for less than three advertisements is tolerated
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {advert_interval: 3s}
      services: {web: {failover_budget: 20s}}
      """
    When the CPU of the active node is overloaded for 5 seconds
    Then "web" stays on the active node for 10 seconds
    And the VIP never had two owners
