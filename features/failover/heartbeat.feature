Feature: Heartbeat loss
  The link between the nodes is cut. Neither node knows whether the other is alive, so a node must fence its peer before
  it takes over.

  @smoke @fencing @control @tour @acceptance
  Scenario: Heartbeat cut triggers fence then relocate
    Given the topology "web-iscsi" is up and "web" is answering
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
    And the surviving partition has quorum

  @fencing @quorum @control
  Scenario: Heartbeat cut in a three-node cluster fences the isolated node
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "webservice" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
    And the surviving partition has quorum

  @fencing
  Scenario: Cutting one of two heartbeat links has no effect
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the network "heartbeat-a" of the active node is cut
    Then nobody is fenced for 8 seconds
    And "webservice" stays on the active node for 1 second
    And the surviving partition has quorum
