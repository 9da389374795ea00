Feature: Simulated hardware
  The virtual driver simulates a slow CPU, a partly flushed write cache, bad sectors and a long-distance link, reproducibly.

  @virtual @tour
  Scenario: A standby that is ten times slower still takes over
    Given the topology "web-iscsi" is up and "web" is answering
    When all work of the standby takes 10 times as long
    And the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And nothing was taken over before the fencing

  @virtual @storage @fencing
  Scenario: No record is lost when a power cut leaves the primary's cache half written
    Given the topology "ledger-drbd" is up and "ledger" is answering
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the power of the active node is cut with 50 % of its disks' caches written
    Then "ledger" relocates to the standby within 45 seconds
    And no acknowledged record of "ledger" is lost

  @virtual @storage @fencing
  Scenario: Replication between two sites loses no record
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      networks:
        heartbeat: {link_quality: {latency: 10ms, jitter: 2ms, bandwidth: 100Mbit}}
        storage:   {link_quality: {latency: 10ms, jitter: 2ms, bandwidth: 100Mbit}}
      """
    When 50 records have been acknowledged by "ledger" within 30 seconds
    And the power of the active node is cut
    Then "ledger" relocates to the standby within 45 seconds
    And no acknowledged record of "ledger" is lost

  @virtual @storage
  Scenario: Bad sectors in an unused part of the file system do not interrupt the service
    Given the topology "web-iscsi" is up and "web" is answering
    When 8 sectors of the disk behind the LUN "www" are bad, from sector 100000 on
    Then "web" stays on the active node for 10 seconds
    When the disk behind the LUN "www" works again
    Then the cluster has recovered within 30 seconds
