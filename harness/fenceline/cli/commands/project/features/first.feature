Feature: The web site survives the loss of its active node

  # `fenceline steps [WORD]` lists the steps.
  # Every invariant is checked over the whole run, even those that this scenario does not mention.

  @smoke
  Scenario: Heartbeat cut triggers fence then relocate
    Given the topology "my-web" is up and "web" is answering
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
    And the surviving partition has quorum
