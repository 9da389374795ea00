Feature: Remote connection that cannot migrate
  One member holds the connection to a remote node. If it releases the connection, another member must be able to take
  it.

  # Pacemaker tries to connect two or three times, for a minute each, before it fences.
  @known_bad @fencing
  Scenario: A firewall that blocks the remote connection gets the remote node fenced
    Given the topology "web-remote" is up and "web" is answering, with
      """
      nodes: {node2: {rc_local: ["iptables -A OUTPUT -p tcp --dport 3121 -j DROP"]}}
      """
    And the invariant "fenced only for cause" is expected to be violated
    When the member with the connection to node remote1 goes into standby
    Then the invariant "fenced only for cause" is violated within 300 seconds

  @control @fencing
  Scenario: The remote connection migrates when the firewall allows it
    Given the topology "web-remote" is up and "web" is answering, with
      """
      nodes: {node2: {rc_local: ["iptables -A OUTPUT -p tcp --dport 3121 -j ACCEPT"]}}
      """
    When the member with the connection to node remote1 goes into standby
    Then the connection to node remote1 is held by another member within 30 seconds
    And "web" was not interrupted
