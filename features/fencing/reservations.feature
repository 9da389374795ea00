Feature: Fencing by persistent reservations
  fence_scsi removes a lost node's key from the disk, so that the node can no longer write. The node keeps its power.

  @fencing @storage
  Scenario: A node that lost power is fenced from the disk before the takeover
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: scsi}
      """
    When the power of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the shared disk never had two writers
    And the file system was never mounted on two nodes
    When the active node is switched on
    Then the cluster has recovered within 60 seconds

  @fencing @storage
  Scenario: A cluster file system stays safe when a node is fenced from its disk
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      fencing: {method: scsi}
      """
    When the heartbeat network of the second node is cut
    Then somebody is fenced within 30 seconds
    And the shared disk never had two writers
