Feature: An application of your own
  The program and the systemd unit of "orders" are files next to its topology. A client writes records through the
  application's own HTTP interface, and reads them back.

  @storage @fencing
  Scenario: The application fails over with all its records
    Given the topology "orders-drbd" is up and "orders" is answering
    When 40 records have been acknowledged by "orders" within 20 seconds
    And the active node is powered off
    Then "orders" fails over to the standby within 45 seconds
    And the standby owns the VIP
    And the file system is mounted on the standby only
    And the cluster has quorum
    And no acknowledged record of "orders" is lost

  Scenario: An ordinary CPU load is tolerated
    Given the topology "orders-drbd" is up and "orders" is answering
    When the CPU of the active node is 80% busy for 10 seconds
    Then "orders" runs on the active node
    And nobody is fenced
    And "orders" was not interrupted

  @storage @fencing
  Scenario: Without fsync the application loses acknowledged records
    Given the topology "orders-drbd" is up and "orders" is answering, with
      """
      guest: {release: bookworm}  # this rc_local replaces the topology's workaround for Debian 13
      nodes:
        node1: {rc_local: ["echo ORDERS_FSYNC=no > /etc/default/orders"]}
        node2: {rc_local: ["echo ORDERS_FSYNC=no > /etc/default/orders"]}
      """
    And the invariant "durability" is expected to be violated
    When 40 records have been acknowledged by "orders" within 20 seconds
    And the active node is powered off
    Then "orders" fails over to the standby within 45 seconds
    And acknowledged records of "orders" are lost
