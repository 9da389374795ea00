Feature: Degraded networks
  The cluster must tolerate mild network faults and must respond to severe ones with fencing.

  Scenario: Delayed, duplicated, reordered and corrupted packets are tolerated
    Given the topology "web-iscsi" is up and "web" is answering
    When the packets of the standby on the heartbeat network are 40 ms late, give or take 5 ms
    And all faults are healed
    And 20 % of the packets of the standby on the heartbeat network are duplicated
    And 1 second passes
    And all faults are healed
    And 30 % of the packets of the active node on the heartbeat network are reordered
    And all faults are healed
    And 5 % of the packets of the active node on the heartbeat network are corrupted
    And 1 second passes
    And all faults are healed
    Then nobody is fenced for 2 seconds
    And "web" stays on the active node for 1 second

  Scenario: A low-bandwidth heartbeat network is tolerated
    Given the topology "web-iscsi" is up and "web" is answering
    When the standby receives at most 2000 kbit/s on the heartbeat network
    Then nobody is fenced for 5 seconds
    And "web" stays on the active node for 1 second

  # With a token timeout of 1 s, knet pings every 250 ms. It marks a link down after 500 ms without a reply, until two
  # replies have arrived. A fault that hits two pings in a row therefore causes a token timeout.
  Scenario: A briefly flapping heartbeat link is tolerated
    Given the topology "web-iscsi" is up and "web" is answering
    When the heartbeat network of the standby is down for 0.1 seconds and up for 3 seconds, again and again
    Then nobody is fenced for 10 seconds
    And "web" stays on the active node for 1 second

  @storage
  Scenario: The service recovers after iSCSI packets were dropped
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: no node reaches the disk
    When the iscsi packets on the storage network are dropped
    And all faults are healed
    Then "web" answers within 90 seconds
    And the file system was never mounted on two nodes

  @fencing
  Scenario: Dropping totem packets gets the active node fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When the totem packets on the heartbeat network are dropped
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes

  @fencing
  Scenario: A one-way heartbeat loss is resolved by fencing
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node is not heard by the standby any more on the heartbeat network
    And somebody is fenced within 30 seconds
    And all faults are healed
    Then "web" answers within 60 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
