Feature: A connection that can't move
  A member holds the connection to a remote node. When it gives that away, another one must be able to have it.

  # Pacemaker tries the connection two or three times, a minute each, before it fences
  @known_bad @fencing
  Scenario: A firewall keeps the other member from the remote node, which is shot for it
    Given the topology "web-remote" is up and "web" is answering, with
      """
      nodes: {node2: {rc_local: ["iptables -A OUTPUT -p tcp --dport 3121 -j DROP"]}}
      """
    And the invariant "fenced only for cause" is expected to be violated
    When the member with the connection to node remote1 goes into standby
    Then the invariant "fenced only for cause" is violated within 300 seconds

  @twin @fencing
  Scenario: The firewall lets the other member through, and the connection moves
    Given the topology "web-remote" is up and "web" is answering, with
      """
      nodes: {node2: {rc_local: ["iptables -A OUTPUT -p tcp --dport 3121 -j ACCEPT"]}}
      """
    When the member with the connection to node remote1 goes into standby
    Then the connection to node remote1 is held by another member within 30 seconds
    And "web" was not interrupted
