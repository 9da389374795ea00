Feature: Name servers, and networks that come up late
  A cluster that works in a test may depend on things that are always there in that test.

  @known_bad
  Scenario: A health check needs the name server
    Given the topology "haproxy-keepalived" is up and "web" is answering, with
      """
      names: dns
      stack: {track_scripts: {backend: {script: /usr/bin/getent ahostsv4 www1, fall: 2}}}
      """
    And the invariant "moved only for cause" is expected to be violated
    When no name server answers the active node
    Then "web" relocates to the standby within 10 seconds

  @control
  Scenario: A health check finds its name in /etc/hosts
    Given the topology "haproxy-keepalived" is up and "web" is answering, with
      """
      names: hosts
      stack: {track_scripts: {backend: {script: /usr/bin/getent ahostsv4 www1, fall: 2}}}
      """
    When no name server answers the active node
    Then "web" stays on the active node for 10 seconds

  Scenario Outline: A member gets a network late
    Given the topology "web-iscsi" is up and "web" is answering
    When the standby is reset, and its <network> network comes up 20 seconds late
    Then the standby rejoins within 90 seconds
    And "web" was not interrupted

    Examples:
      | network   |
      | service   |
      | heartbeat |

  @known_bad
  Scenario: A member without its service network cannot take over
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "standby takes over" may also be violated
    When the standby is reset, and its service network comes up 90 seconds late
    Then the standby rejoins within 90 seconds
    When the power of the active node is cut
    Then the invariant "failover budget" is violated within 45 seconds
