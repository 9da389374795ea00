Feature: Hardware that only a world in virtual time has
  A CPU that is slower, a write cache that is half written, a long line: exactly as much as is said, and each time the same.

  @virtual @tour
  Scenario: A standby that is ten times slower takes over all the same
    Given the topology "web-iscsi" is up and "web" is answering
    When all work of the standby takes 10 times as long
    And the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And nothing was taken over before the fencing

  @virtual @storage @fencing
  Scenario: No record is lost when the primary's disk is torn by a power cut
    Given the topology "ledger-drbd" is up and "ledger" is answering
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the power of the active node is cut with 50 % of its disks' caches written
    Then "ledger" relocates to the standby within 45 seconds
    And no acknowledged record of "ledger" is lost

  @virtual @storage @fencing
  Scenario: A mirror between two sites loses no record
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      networks:
        heartbeat: {line: {latency: 10ms, jitter: 2ms, bandwidth: 100Mbit}}
        storage:   {line: {latency: 10ms, jitter: 2ms, bandwidth: 100Mbit}}
      """
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the power of the active node is cut
    Then "ledger" relocates to the standby within 45 seconds
    And no acknowledged record of "ledger" is lost
