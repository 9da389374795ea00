Feature: Shared iSCSI disk
  The active node loses its path to the disk, while the standby keeps its path.

  @storage
  Scenario: The service fails over when the active node loses its iSCSI path
    Given the topology "web-iscsi" is up and "web" is answering
    When the storage network of the active node is cut
    Then "web" relocates to the standby within 90 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
