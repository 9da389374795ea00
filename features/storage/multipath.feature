Feature: Multipath iSCSI
  multipathd hides the loss of one path. Without any path, I/O either fails or waits.

  @storage
  Scenario Outline: The loss of one path interrupts nothing
    Given the topology "ledger-multipath" is up and "ledger" is answering
    When the network "<path>" of the active node is cut
    Then 100 more records are acknowledged by "ledger" within 20 seconds
    And "ledger" stays on the active node for 10 seconds
    And nobody is fenced
    And no acknowledged record of "ledger" is lost

    Examples:
      | path   |
      | path-a |
      | path-b |

  @control @storage
  Scenario: The service moves when its node loses all paths, and I/O fails
    Given the topology "ledger-multipath" is up and "ledger" is answering
    When the network "path-a" of the active node is cut
    And the network "path-b" of the active node is cut
    Then "ledger" relocates to the standby within 45 seconds
    And no acknowledged record of "ledger" is lost

  # The monitor hangs, and then the stop hangs. Only the timeout of the stop leads to a fencing.
  @known_bad @storage
  Scenario: With queue_if_no_path, the loss of all paths hangs the service beyond its budget
    Given the topology "ledger-multipath" is up and "ledger" is answering, with
      """
      storage: {iscsi: {multipath: {no_path_retry: queue}}}
      """
    And the invariant "failover budget" is expected to be violated
    When the storage network of the active node is cut
    Then the active node is not fenced for 45 seconds
    And "ledger" relocates to the standby within 120 seconds
    And no acknowledged record of "ledger" is lost
