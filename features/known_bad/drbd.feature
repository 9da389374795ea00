Feature: Diverging DRBD replicas
  These DRBD clusters lack the fencing that keeps replicas consistent. Fenceline must detect the consequences.

  @known_bad @fencing
  Scenario: A stale replica is promoted without resource fencing and loses records
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage:
        drbd: [{name: r0, fencing: dont-care, resync_rate: 10M, timeout: 2s, connect_int: 3s, ping_int: 3s}]
      """
    And the invariant "durability" is expected to be violated
    When the replication link of "r0" is cut
    And the replica is 5 blocks behind within 30 seconds
    And the power of the active node is cut
    Then the standby becomes primary of "r0" within 45 seconds
    And "ledger" relocates to the standby within 45 seconds
    And acknowledged records of "ledger" are lost
    And every acknowledged record of "ledger" that is lost was written by the active node

  @control @fencing
  Scenario: Resource fencing keeps a stale replica from being promoted
    Given the topology "ledger-drbd" is up and "ledger" is answering
    And an outage of "ledger" is expected: its only current replica is off
    When the replication link of "r0" is cut
    And the replica is 5 blocks behind within 30 seconds
    And the power of the active node is cut
    Then "ledger" answers within 120 seconds
    And no acknowledged record of "ledger" is lost

  @known_bad
  Scenario: Cutting heartbeat and replication without fencing causes a split brain
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage:
        drbd: [{name: r0, fencing: dont-care, resync_rate: 10M, timeout: 2s, connect_int: 3s, ping_int: 3s}]
      fencing: {method: none, delay: {}}
      """
    And the invariant "single mount" is expected to be violated
    And the invariant "single writer" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "no split brain" is expected to be violated
    And the invariant "durability" is expected to be violated
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And the network "storage" of the standby is cut
    And the heartbeat network of the standby is cut
    Then the invariant "single writer" is violated within 60 seconds
    And "ledger" relocates to the standby within 60 seconds
    And the invariant "one instance" is violated within 60 seconds
    # Both nodes answer for the VIP and take writes, so the service does not become steady.
    When 15 seconds pass
    And all faults are healed
    Then DRBD reports a split brain of "r0" within 60 seconds
    When the standby is secondary of "r0" within 90 seconds
    And the split brain of "r0" is repaired, and what the standby wrote is thrown away
    Then both replicas of "r0" are up to date within 60 seconds
    When the cluster has recovered within 120 seconds
    Then every acknowledged record of "ledger" that is lost was written by the standby

  # DRBD 8.4 treats an Outdated replica as UpToDate as soon as it connects to a diskless peer.
  @known_bad
  Scenario: An outdated replica becomes current when the only good disk fails
    Given the topology "mysql-drbd" is up and "mysql" is answering
    And the invariant "durability" is expected to be violated
    When the standby is put into standby
    And 5 seconds pass
    And the disk of "r" on the active node fails
    And 10 seconds pass
    And the standby is taken out of standby
    Then "mysql" answers within 90 seconds
    And acknowledged records of "mysql" are lost

  @control
  Scenario: No record is lost when the replica resyncs before the other disk fails
    Given the topology "mysql-drbd" is up and "mysql" is answering
    When the standby is put into standby
    And 5 seconds pass
    And the standby is taken out of standby
    Then both replicas of "r" are up to date within 60 seconds
    When the disk of "r" on the active node fails
    Then 20 more records are acknowledged by "mysql" within 60 seconds, counted from "fails"
    And no acknowledged record of "mysql" is lost
