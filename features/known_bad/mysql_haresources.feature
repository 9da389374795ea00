Feature: MySQL pair without STONITH
  This cluster has no fence device, and Heartbeat does not monitor services.

  @known_bad @storage
  Scenario: Both nodes become primary when heartbeat and replication are cut
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering
    And the invariant "single mount" is expected to be violated
    And the invariant "single writer" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "durability" is expected to be violated
    And an outage of "mysql" is expected: its address is on two nodes
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the storage network of the active node is cut
    And the heartbeat network of the active node is cut
    Then the invariant "single mount" is violated within 30 seconds
    And the invariant "single VIP owner" is violated within 30 seconds
    And the invariant "fence before takeover" is violated within 30 seconds
    And the invariant "one instance" is violated within 60 seconds
    # Both nodes answer for the VIP and take writes, so the service does not become steady.
    When 15 seconds pass
    Then acknowledged records of "mysql" are lost

  @known_bad
  Scenario: Heartbeat does not notice a hung database
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering
    And the invariant "failover budget" is expected to be violated
    When the process of "mysql" hangs
    Then "mysql" stops answering within 5 seconds
    And "mysql" does not answer for 35 seconds
    When all faults are healed
    Then "mysql" answers within 30 seconds
    And no acknowledged record of "mysql" is lost
