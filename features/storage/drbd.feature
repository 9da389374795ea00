Feature: Replicated disk
  Two nodes without shared storage mirror a disk with DRBD. Acknowledged writes must survive the loss of the primary, as
  far as the replication protocol guarantees it. The replicas must not diverge.

  @storage @fencing
  Scenario: Protocol C loses nothing when the primary loses power
    Given the topology "ledger-drbd" is up and "ledger" is answering
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the power of the active node is cut
    Then the standby becomes primary of "r0" within 30 seconds
    And "ledger" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "ledger" within 75 seconds
    And no acknowledged record of "ledger" is lost
    And the shared disk never had two writers
    When all faults are healed
    And the cluster has recovered within 90 seconds
    Then both replicas of "r0" are up to date within 60 seconds
    And no replica had a history of its own

  @storage @fencing
  Scenario: Protocol B loses nothing when only the primary loses power
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage:
        drbd: [{name: r0, protocol: B, timeout: 2s, connect_int: 3s, ping_int: 3s}]
      """
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the packets of the active node on the storage network are 100 ms late
    And the power of the active node is cut
    Then "ledger" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "ledger" within 75 seconds
    And no acknowledged record of "ledger" is lost

  @storage @fencing
  Scenario: Protocol A may lose writes in flight when the primary loses power
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage:
        drbd: [{name: r0, protocol: A, timeout: 3s, connect_int: 4s, ping_int: 4s}]
      """
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the packets of the active node on the storage network are 500 ms late
    And the power of the active node is cut
    Then "ledger" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "ledger" within 75 seconds
    And at most 40 acknowledged records of "ledger" are lost, as its protocol allows

  @storage
  Scenario: The replica catches up after a replication link cut
    Given the topology "ledger-drbd" is up and "ledger" is answering
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And the replication link of "r0" is cut
    Then 50 more records are acknowledged by "ledger" within 30 seconds
    When the replica is 5 blocks behind within 30 seconds
    And the replication link of "r0" is restored
    Then both replicas of "r0" are up to date within 60 seconds
    And nobody is fenced
    When "ledger" is moved to the standby
    Then "ledger" relocates to the standby within 45 seconds, counted from "is moved"
    And no acknowledged record of "ledger" is lost
    And no replica had a history of its own

  @storage
  Scenario: A full resync during writes loses no record
    Given the topology "ledger-drbd" is up and "ledger" is answering
    When the replica of "r0" on the standby is invalidated
    Then 50 more records are acknowledged by "ledger" within 30 seconds
    And both replicas of "r0" are up to date within 120 seconds
    And no acknowledged record of "ledger" is lost
    And "ledger" stays on the active node for 1 second

  @storage @tour
  Scenario: A disk failure on the primary does not interrupt the service
    Given the topology "ledger-drbd" is up and "ledger" is answering
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And the disk of "r0" on the active node fails
    Then 50 more records are acknowledged by "ledger" within 30 seconds
    When the disk of "r0" on the active node is replaced
    Then both replicas of "r0" are up to date within 60 seconds
    And no acknowledged record of "ledger" is lost
    And nobody is fenced

  @storage @fencing
  Scenario: An outdated replica is not promoted
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage:
        drbd: [{name: r0, fencing: resource-only, timeout: 2s, connect_int: 3s, ping_int: 3s}]
      fencing: {action: "off"}
      """
    And an outage of "ledger" is expected: the replica of the standby is behind
    When the replication link of "r0" is cut
    And DRBD has fenced the peer of "r0" within 30 seconds
    Then 20 more records are acknowledged by "ledger" within 30 seconds
    When the power of the active node is cut
    Then the standby does not become primary of "r0" for 20 seconds
    And "ledger" does not answer for 1 second
    When all faults are healed
    Then the active node answers for "ledger" within 90 seconds
    And 20 more records are acknowledged by "ledger" within 120 seconds
    And no acknowledged record of "ledger" is lost
    And both replicas of "r0" are up to date within 180 seconds
    And no replica had a history of its own

  @storage @known_bad
  Scenario: A split brain is reported and repaired by hand
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage:
        drbd: [{name: r0, fencing: dont-care, resync_rate: 10M, timeout: 2s, connect_int: 3s, ping_int: 3s}]
      """
    And the invariant "single writer" is expected to be violated
    And the invariant "no split brain" is expected to be violated
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And a split brain of "r0" is forced on the standby
    Then DRBD reports a split brain of "r0" within 30 seconds
    And 20 more records are acknowledged by "ledger" within 60 seconds
    When the split brain of "r0" is repaired, and what the standby wrote is thrown away
    Then both replicas of "r0" are up to date within 60 seconds
    And no acknowledged record of "ledger" is lost
