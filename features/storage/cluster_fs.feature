Feature: Cluster file system
  Two nodes mount one GFS2 file system, and both write to it. A node that loses its peer must freeze the file system
  until the peer is fenced, and then continue.

  @storage
  Scenario Outline: Both nodes write and read the same data
    Given the topology "<topology>" is up and "farm" is answering
    When 50 records have been acknowledged by "farm" on every node within 60 seconds
    Then every node reads the same of "farm"
    And no acknowledged record of "farm" is lost

    Examples:
      | topology   |
      | gfs2-iscsi |
      | gfs2-drbd  |

  @storage @fencing
  Scenario Outline: After a power cut the survivor freezes until the lost node is fenced
    Given the topology "<topology>" is up and "farm" is answering
    When 20 records have been acknowledged by "farm" on every node within 60 seconds
    And the power of the second node is cut
    Then "farm" is written through the first node again within 40 seconds
    And the cluster file system froze until the lost node was fenced
    When all faults are healed
    Then the cluster has recovered within 120 seconds
    And every node reads the same of "farm"
    And no acknowledged record of "farm" is lost

    @acceptance
    Examples:
      | topology   |
      | gfs2-iscsi |

    Examples:
      | topology   |
      | gfs2-drbd  |

  @storage @fencing
  Scenario Outline: After a heartbeat cut one node is fenced and the other continues
    Given the topology "<topology>" is up and "farm" is answering
    When 20 records have been acknowledged by "farm" on every node within 60 seconds
    And the heartbeat network of the second node is cut
    Then the second node is fenced within 30 seconds
    And "farm" is written through the first node again within 40 seconds
    And the cluster file system froze until the lost node was fenced
    When all faults are healed
    Then the cluster has recovered within 120 seconds
    And every node reads the same of "farm"
    And no acknowledged record of "farm" is lost

    Examples:
      | topology   |
      | gfs2-iscsi |
      | gfs2-drbd  |

  @storage @fencing
  Scenario: When two primaries lose their replication link one is fenced
    Given the topology "gfs2-drbd" is up and "farm" is answering
    When 20 records have been acknowledged by "farm" on every node within 60 seconds
    And the replication link of "shared" is cut
    Then exactly one node is fenced within 40 seconds
    When all faults are healed
    Then the cluster has recovered within 120 seconds
    And every node reads the same of "farm"
    And no acknowledged record of "farm" is lost

  @storage @fencing
  Scenario: A node that resumes from a short pause does not fence the peer that fences it
    Given the topology "gfs2-iscsi" is up and "farm" is answering
    When the first node hangs for 1.8 seconds
    Then exactly one node is fenced within 30 seconds
    And the cluster has recovered within 120 seconds

  @storage @fencing
  Scenario: A hung node is fenced and the survivor continues
    Given the topology "gfs2-iscsi" is up and "farm" is answering
    When 20 records have been acknowledged by "farm" on every node within 60 seconds
    And the second node hangs
    Then the second node is fenced within 30 seconds
    And "farm" is written through the first node again within 40 seconds
    And the cluster file system froze until the lost node was fenced
    When all faults are healed
    Then the cluster has recovered within 120 seconds
    And every node reads the same of "farm"

  @storage @fencing
  Scenario: The survivor stays frozen while the lost node cannot be fenced
    # After 30 s the survivor's file system monitor would fail too, and the survivor would also be fenced.
    Given the topology "gfs2-iscsi" is up and "farm" is answering
    And the fencing device of the second node does not answer
    When the power of the second node is cut
    And the first node has lost sight of the second node within 20 seconds
    Then "farm" is frozen on the first node for 12 seconds
    When the fencing device of the second node works again
    Then "farm" is written through the first node again within 90 seconds
    And the cluster file system froze until the lost node was fenced

  @storage @fencing
  Scenario: The lock manager fences a lost node even when Pacemaker's fencing is disabled
    Given the topology "gfs2-iscsi" is up and "farm" is answering
    When fencing is switched off in the cluster's configuration
    And the power of the second node is cut
    Then "farm" is written through the first node again within 40 seconds
    And the cluster file system froze until the lost node was fenced
    # Without stonith-enabled, the agent controld refuses to start on the returning node, which stops DLM on both.
    When all faults are healed

  @storage
  Scenario: Without a fence device the survivor stays frozen until the lost node returns
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      fencing: {method: none}
      services: {farm: {failover_budget: 120s}}  # the outage includes the boot of the second node
      """
    When the power of the second node is cut
    And the first node has lost sight of the second node within 20 seconds
    Then "farm" is frozen on the first node for 30 seconds
    When the second node is switched on
    Then "farm" is written through the first node again within 90 seconds
    And the cluster file system froze until the lost node was fenced
    And no acknowledged record of "farm" is lost

  @storage
  Scenario: Without a fence device a manual confirmation unfreezes the survivor
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      fencing: {method: none}
      """
    When the power of the second node is cut
    And the first node has lost sight of the second node within 20 seconds
    Then "farm" is frozen on the first node for 5 seconds
    When the operator tells the first node by hand that the second node is off
    Then "farm" is written through the first node again within 60 seconds, counted from "by hand"
    And the cluster file system froze until the lost node was fenced

  @storage @fencing
  Scenario: The survivor on a clustered logical volume freezes until fencing
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      storage:
        iscsi:
          luns:
            - {name: shared, size: 128M, filesystem: gfs2, clustered_lvm: true}
      """
    When 20 records have been acknowledged by "farm" on every node within 60 seconds
    And the power of the second node is cut
    Then "farm" is written through the first node again within 40 seconds
    And the cluster file system froze until the lost node was fenced
    When all faults are healed
    Then the cluster has recovered within 120 seconds
    And every node reads the same of "farm"

  @storage
  Scenario: A node that returns from standby reactivates the clustered logical volume
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      storage:
        iscsi:
          luns:
            - {name: shared, size: 128M, filesystem: gfs2, clustered_lvm: true}
      """
    When the second node is put into standby
    Then the second node stops "farm" within 60 seconds
    When 5 seconds pass
    And all faults are healed
    Then the cluster has recovered within 60 seconds
    And 20 more records are acknowledged by "farm" within 120 seconds
    And every node reads the same of "farm"

  # A full disk leaves a partial record behind, which must not count as data loss.
  @storage
  Scenario: No record is lost when the cluster file system is temporarily full
    Given the topology "gfs2-iscsi" is up and "farm" is answering
    When 300 records have been acknowledged by "farm" within 60 seconds
    And the service disk of node gfs-02 is full
    And 25 seconds pass
    And all faults are healed
    Then 20 more records are acknowledged by "farm" within 30 seconds, counted from "all faults are healed"
    And no acknowledged record of "farm" is lost
