Feature: Database failover
  MariaDB, its files and its address move together. A client commits numbered rows, one per transaction. After any node
  failure, every committed row must be present exactly once and in order.

  @storage @fencing
  Scenario Outline: No committed row is lost when the active node loses power
    Given the topology "<topology>" is up and "mysql" is answering
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the power of the active node is cut
    Then "mysql" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "mysql" within 75 seconds
    And no acknowledged record of "mysql" is lost
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

    @acceptance
    Examples:
      | topology    |
      | mysql-iscsi |

    Examples:
      | topology    |
      | mysql-drbd  |

  @storage @fencing
  Scenario Outline: No committed row is lost when the heartbeat is cut
    Given the topology "<topology>" is up and "mysql" is answering
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "mysql" relocates to the standby within 30 seconds
    And 20 more records are acknowledged by "mysql" within 60 seconds
    And no acknowledged record of "mysql" is lost
    And the VIP never had two owners
    And nothing was taken over before the fencing

    Examples:
      | topology    |
      | mysql-iscsi |
      | mysql-drbd  |

  @storage
  Scenario Outline: No committed row is lost when the database is killed and restarted
    Given the topology "<topology>" is up and "mysql" is answering
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And the process of "mysql" is killed
    Then "mysql" is restarted in place on the active node within 20 seconds
    And 20 more records are acknowledged by "mysql" within 50 seconds
    And no acknowledged record of "mysql" is lost
    And nobody is fenced for 2 seconds

    Examples:
      | topology    |
      | mysql-iscsi |
      | mysql-drbd  |

  @storage
  Scenario Outline: No committed row is lost in a planned move
    Given the topology "<topology>" is up and "mysql" is answering
    When 50 records have been acknowledged by "mysql" within 30 seconds
    And "mysql" is moved to the standby
    Then "mysql" relocates to the standby within 30 seconds
    And 20 more records are acknowledged by "mysql" within 60 seconds
    And no acknowledged record of "mysql" is lost
    And nobody is fenced
    And the file system was never mounted on two nodes

    Examples:
      | topology    |
      | mysql-iscsi |
      | mysql-drbd  |
