Feature: Pacemaker on a cloud image

  Scenario: Heartbeat cut triggers fence then relocate
    Given the topology "el" is up and "web" is answering
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 40 seconds
    And "web" relocates to the standby within 60 seconds
    And the file system was never mounted on two nodes

  Scenario: Packets are dropped
    Given the topology "el" is up and "web" is answering
    When 100 % of the packets on the heartbeat network are dropped
    Then exactly one node is fenced within 40 seconds
    And "web" answers within 60 seconds
    And the file system was never mounted on two nodes

  Scenario: The active node loses power
    Given the topology "el" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 60 seconds

  Scenario: The active node's CPU is overloaded
    Given the topology "el" is up and "web" is answering
    When the CPU of the active node is overloaded for 60 seconds
    Then the active node is fenced within 40 seconds
    And "web" relocates to the standby within 60 seconds
    And the file system was never mounted on two nodes
