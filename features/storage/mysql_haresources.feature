Feature: MySQL pair on Heartbeat and DRBD
  haresources lists drbddisk, the file system, the address and the database's init script. The cluster has a ping group
  with ipfail and no STONITH. Heartbeat monitors only nodes, so it does not recover a service that stops or hangs.

  # At DRBD's default rate, the old master's resync would take three minutes. No check depends on that.
  @storage @acceptance
  Scenario: MySQL fails over when the master loses power
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering, with
      """
      storage:
        drbd:
          - {name: r, size: 256M, filesystem: ext3, protocol: C, shared_secret: true, timeout: 2s, connect_int: 3s,
             ping_int: 3s, resync_rate: 10M}
      """
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the power of the active node is cut
    Then "mysql" relocates to the standby within 30 seconds
    And 20 more records are acknowledged by "mysql" within 60 seconds
    And no acknowledged record of "mysql" is lost
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    When the active node is switched on
    Then "mysql" stays on the standby for 60 seconds

  @storage
  Scenario: The address and the data move when the master goes into standby
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the active node is put into standby
    Then "mysql" relocates to the standby within 40 seconds
    And 20 more records are acknowledged by "mysql" within 70 seconds
    And no acknowledged record of "mysql" is lost
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  @storage
  Scenario: A killed database is restarted by its own supervisor
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the process of "mysql" is killed
    Then "mysql" is restarted in place on the active node within 20 seconds
    And 20 more records are acknowledged by "mysql" within 50 seconds
    And no acknowledged record of "mysql" is lost

  @storage
  Scenario: MySQL moves when the active node loses the ping group
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the service network of the active node is cut
    Then "mysql" relocates to the standby within 40 seconds
    And 20 more records are acknowledged by "mysql" within 70 seconds
    And no acknowledged record of "mysql" is lost
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  # With some seeds, Heartbeat loses a message of its own and never restarts (docs/reference/defects.md).
  @storage @known_defect
  Scenario: DRBD refuses a second primary when only the heartbeat is cut
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering
    And an outage of "mysql" is expected: heartbeat restarts on both nodes when they hear each other again
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the heartbeat network of the active node is cut
    Then "mysql" stays on the active node for 15 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And no acknowledged record of "mysql" is lost
    When the networks of the active node are restored
    # Both nodes restart. The invariant "recovery" checks the cluster's health at the end.
    And 15 seconds pass
    Then 20 more records are acknowledged by "mysql" within 120 seconds
    And no acknowledged record of "mysql" is lost

  @storage @fencing
  Scenario: Heartbeat fences a hung master before the replica is promoted
    Given the topology "mysql-drbd-heartbeat" is up and "mysql" is answering, with
      """
      fencing: {method: ipmi, action: reboot}
      """
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the active node hangs
    Then the active node is fenced within 20 seconds
    And "mysql" relocates to the standby within 40 seconds
    And 20 more records are acknowledged by "mysql" within 70 seconds
    And no acknowledged record of "mysql" is lost
    And nothing was taken over before the fencing
