Feature: Fencing by SBD
  A poison pill on a shared disk tells a node to reset. If the node cannot read the disk, its watchdog resets it.

  @fencing
  Scenario: The poison pill resets the active node after a heartbeat cut
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 15 seconds
    And "web" relocates to the standby within 40 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing @storage
  Scenario: A node that loses its disks and its peers resets itself
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When all networks of the active node are cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 40 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: The watchdog resets a node on which SBD hangs
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When the daemon "sbd" hangs on the active node
    Then the active node is fenced within 10 seconds
    And "web" answers within 40 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @storage
  Scenario: Loss of the SBD disk alone causes no fencing
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When the disk behind the LUN "sbd" fails
    Then nobody is fenced for 12 seconds
    And "web" stays on the active node for 1 second
    When the disk behind the LUN "sbd" works again
    Then the cluster has recovered within 60 seconds

  @fencing @quorum
  Scenario: Diskless SBD resets a node that loses quorum
    Given the topology "web-iscsi-qdevice" is up and "web" is answering, with
      """
      fencing: {method: sbd, sbd: {watchdog_timeout: 6s}}
      """
    When all networks of the active node are cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 45 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing
    And no service ran without quorum
