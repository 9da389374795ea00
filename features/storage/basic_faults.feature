@acceptance @storage
Feature: iSCSI, DRBD and NFS under packet drop, power-off and CPU overload
  On each kind of storage, the service is back within its failover budget and has lost no acknowledged record.

  Scenario Outline: The service survives packet drop on the storage network
    Given the topology "<topology>" is up and "ledger" is answering
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And 5 % of the packets on the storage network are dropped
    And 10 seconds pass
    And all faults are healed
    Then "ledger" answers within <seconds> seconds, counted from "all faults are healed"
    And 20 more records are acknowledged by "ledger" within 60 seconds, counted from "all faults are healed"
    And no acknowledged record of "ledger" is lost
    And the file system was never mounted on two nodes
    And the VIP never had two owners

    Examples:
      | topology     | seconds |
      | ledger-iscsi | 30      |
      | ledger-drbd  | 45      |
      | ledger-nfs   | 30      |

  @fencing
  Scenario Outline: The service fails over after a power-off
    Given the topology "<topology>" is up and "ledger" is answering
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And the power of the active node is cut
    Then "ledger" relocates to the standby within <seconds> seconds
    And 20 more records are acknowledged by "ledger" within 60 seconds
    And no acknowledged record of "ledger" is lost
    And the file system was never mounted on two nodes
    And the VIP never had two owners

    Examples:
      | topology     | seconds |
      | ledger-iscsi | 30      |
      | ledger-drbd  | 45      |
      | ledger-nfs   | 30      |

  @fencing
  Scenario Outline: The service fails over after a CPU overload
    Given the topology "<topology>" is up and "ledger" is answering
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And the CPU of the active node is overloaded for 60 seconds
    Then the active node is fenced within 20 seconds
    And "ledger" relocates to the standby within <seconds> seconds
    And 20 more records are acknowledged by "ledger" within 60 seconds
    And no acknowledged record of "ledger" is lost
    And the file system was never mounted on two nodes
    And the VIP never had two owners

    Examples:
      | topology     | seconds |
      | ledger-iscsi | 30      |
      | ledger-drbd  | 45      |
      | ledger-nfs   | 30      |
