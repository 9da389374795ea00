Feature: Name servers, and networks that come up late
  A cluster that works in a test may depend on things that are always there in that test.

  Scenario Outline: A health check needs a name
    Given the topology "haproxy-keepalived" is up and "web" is answering, with
      """
      names: <names>
      stack: {track_scripts: {backend: {script: /usr/bin/getent hosts www1, fall: 2}}}
      """
    When no name server answers the active node
    Then "web" <effect>

    Examples:
      | names | effect                                   |
      | hosts | does not fail over                       |
      | dns   | runs on the standby within 10 seconds    |

  Scenario: A member gets its service network late
    Given the topology "web-iscsi" is up and "web" is answering
    When the standby is reset, and its service network comes up 20 seconds late
    Then the standby rejoins within 90 seconds
    And "web" was not interrupted

  @known_bad
  Scenario: Corosync does not wait for its address
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "recovery" is expected to be violated
    When the standby is reset, and its heartbeat network comes up 20 seconds late
    And 30 seconds pass
