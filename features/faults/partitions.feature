Feature: Network partitions
  The majority keeps running. Overlapping partitions must not make a resource run twice.

  @fencing @quorum
  Scenario: An isolated active node is fenced by the majority
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the heartbeat network splits into the active node and the others
    Then the active node is fenced within 20 seconds
    And "webservice" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And no service ran without quorum
    And nothing was taken over before the fencing

  # Corosync may keep forming memberships while one member hears two that do not hear each other.
  @quorum
  Scenario: A bridge partition is safe
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And the invariant "membership settles" may also be violated
    When the heartbeat network splits into two halves that both hear the standby
    Then "webservice" answers within 30 seconds
    When the partition is healed
    Then the cluster has recovered within 60 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing

  # With three nodes, seed 5 isolates node1 and seed 2 isolates every node.
  # When several DCs merge, a node may stay pending (docs/reference/defects.md).
  @fencing @quorum @known_defect
  Scenario Outline: A random partition with seed <seed> is safe
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And an outage of "webservice" is expected: a partition without a majority serves nobody
    When the heartbeat network splits at random, seed <seed>, for 25 seconds
    Then the cluster has recovered within 120 seconds
    And "webservice" answers within 120 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And no service ran without quorum
    And nothing was taken over before the fencing

    Examples:
      | seed |
      | 5    |
      | 2    |

  @fencing @quorum
  Scenario: A ring of overlapping majorities is safe
    Given the topology "web-iscsi-3" is up and "webservice" is answering, with
      """
      nodes: {node4: {}}
      """
    When every node hears a majority of its own on the heartbeat network
    Then "webservice" answers within 60 seconds
    When the partition is healed
    Then the cluster has recovered within 90 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
