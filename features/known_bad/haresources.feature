Feature: Two Heartbeat nodes without STONITH
  Heartbeat warns: "No STONITH device configured. Shared disks are not protected". The ping node decides which node
  serves when one of them loses the clients. It does not help when the nodes lose only each other.

  @known_bad
  Scenario: Heartbeat cut without STONITH mounts the export twice
    Given the topology "web-nfs-heartbeat" is up and "web" is answering
    And the invariant "single mount" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the heartbeat network of the active node is cut
    Then the invariant "single mount" is violated within 30 seconds
    And the invariant "fence before takeover" is violated within 30 seconds
    And the invariant "single VIP owner" is violated within 30 seconds
    And the invariant "one instance" is violated within 60 seconds
    When the networks of the active node are restored
    Then the cluster has recovered within 90 seconds

  @known_bad
  Scenario: Blocking Heartbeat's UDP port without STONITH mounts the export twice
    Given the topology "web-nfs-heartbeat" is up and "web" is answering
    And the invariant "single mount" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the heartbeat packets on the heartbeat network are dropped
    Then the invariant "single mount" is violated within 30 seconds
    And the invariant "one instance" is violated within 60 seconds
