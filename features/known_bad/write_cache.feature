Feature: Storage array with a volatile write cache
  The application syncs every record and the array confirms it. The array still loses the record when its power fails.

  @known_bad @storage
  Scenario: Synced records are lost when the storage host loses power
    Given the topology "ledger-iscsi" is up and "ledger" is answering
    And the invariant "durability" is expected to be violated
    And an outage of "ledger" is expected: the whole room is without power
    And the disk behind the LUN "data" has a write cache that lies
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the power of the storage host is cut
    And the power of the active node is cut
    And the storage host is switched on
    Then "ledger" answers within 120 seconds
    And acknowledged records of "ledger" are lost
