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
