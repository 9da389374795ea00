Feature: Front-end load balancers
  Two directors share an address by VRRP and forward requests to real servers. The loss of a director briefly affects
  all clients. The loss of a real server affects the clients that were sent to it. Both are measured.

  @control
  Scenario Outline: A lost real server is removed from the pool and added again
    # A request on a connection to the lost server would hang: see connections.feature.
    Given the topology "<topology>" is up and "web" is answering, with
      """
      services: {web: {connections: {enabled: false}}}
      """
    When the power of the first real server is cut
    Then every client of "web" is answered again within 10 seconds
    And only the second real server answers for "web" during 2 seconds
    And the VIP never had two owners
    When the first real server is switched on
    Then the first real server answers for "web" within 60 seconds

    Examples:
      | topology           |
      | lvs-keepalived     |
      | haproxy-keepalived |

  Scenario Outline: The VIP moves when the keepalived parent process is killed
    Given the topology "<topology>" is up and "web" is answering
    When the daemon "keepalived" is killed on the active node
    Then "web" relocates to the standby within 5 seconds
    And the VIP never had two owners

    Examples:
      | topology           |
      | lvs-keepalived     |
      | haproxy-keepalived |

  @tour
  Scenario: The VIP moves when HAProxy is killed on the active director
    Given the topology "haproxy-keepalived" is up and "web" is answering
    When the daemon "haproxy" is killed on the active node
    Then "web" relocates to the standby within 10 seconds
    And the VIP never had two owners

  Scenario: The VIP moves when HAProxy is stopped on the active director
    Given the topology "haproxy-keepalived" is up and "web" is answering
    When the process of "web" is stopped behind the cluster's back
    Then "web" relocates to the standby within 10 seconds
    And the VIP never had two owners

  Scenario: The VIP moves when HAProxy hangs on the active director
    Given the topology "haproxy-keepalived" is up and "web" is answering
    When the process of "web" hangs
    Then "web" relocates to the standby within 10 seconds
    And the VIP never had two owners

  Scenario: The preferred director takes the VIP back when it returns
    Given the topology "haproxy-keepalived" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    When the active node is switched on
    Then "web" relocates to the active node within 60 seconds
    And the VIP never had two owners

  Scenario: Without preemption a returning director stays the backup
    Given the topology "lvs-keepalived" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    When the active node is switched on
    Then the cluster has recovered within 60 seconds
    And "web" stays on the standby for 2 seconds
    And the VIP never had two owners

  Scenario: A track script moves the VIP when the director cannot reach its clients
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack:
        adverts_on: heartbeat
        track_scripts:
          clients: {script: "/usr/bin/ping -c 1 -W 1 192.168.70.9", interval: 1s, fall: 2}
      """
    When the service network of the active node is cut
    Then "web" relocates to the standby within 10 seconds

  Scenario: The addresses of a sync group move together
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {sync_groups: {front: [web, shop]}}
      services:
        shop:
          group:
            - {kind: vip, address: 192.168.70.201}
            - {kind: virtual-server, port: 80, real_servers: [www1, www2], interval: 1s, timeout: 1s}
          domain: {nodes: [lb1, lb2], ordered: true, failback: false}
          failover_budget: 10s
      """
    When "web" is moved to the standby
    Then "web" relocates to the standby within 5 seconds
    And "shop" relocates to the standby within 5 seconds
    And the VIP never had two owners

  Scenario Outline: Forwarding by <forwarding> works after a director failover
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: vip, address: 192.168.70.200}
            - {kind: virtual-server, port: 80, real_servers: [www1, www2], forwarding: <forwarding>, interval: 1s, timeout: 1s}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    And the VIP never had two owners

    Examples:
      | forwarding |
      | nat        |
      | tun        |
