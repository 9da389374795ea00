Feature: Thirty remote nodes
  Three members manage thirty remote nodes. These scenarios use virtual time, because a small host cannot run them in
  real time.

  @virtual @fencing
  Scenario: Remote connections move when their member loses power
    Given the topology "web-remote-30" is up and "web" is answering
    When the power of the member with the connection to node remote-01 is cut
    Then the connection to node remote-01 is held by another member within 60 seconds
    And "web" stays on the active node for 5 seconds

  @virtual @fencing
  Scenario: The service fails over when its remote node hangs
    Given the topology "web-remote-30" is up and "web" is answering
    When the active node hangs
    Then the active node is fenced within 40 seconds
    And "web" answers within 60 seconds
    And nothing was taken over before the fencing
    And the VIP never had two owners
