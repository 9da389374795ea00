Feature: Cluster file system without effective fencing
  The lock manager does not wait for fencing, or fencing is reported but did not happen. The survivor then takes over
  locks that the lost node may still use.

  @known_bad @storage
  Scenario: A lock manager that does not wait for fencing loses records
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      stack: {dlm: {fencing: false}}
      fencing: {delay: {gfs-01: 24s, gfs-02: 20s}}
      """
    And the invariant "cluster file system freezes" is expected to be violated
    And the invariant "same on every node" is expected to be violated
    And the invariant "durability" is expected to be violated
    When 20 records have been acknowledged by "farm" on every node within 60 seconds
    And the heartbeat network of the second node is cut
    Then the invariant "cluster file system freezes" is violated within 15 seconds
    And the nodes read different things of "farm"
    And acknowledged records of "farm" are lost

  @known_bad @storage @fencing
  Scenario: A false fencing confirmation unfreezes the file system too early
    Given the topology "gfs2-iscsi" is up and "farm" is answering
    And the invariant "cluster file system freezes" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the fencing device of the second node answers "off" without cutting power
    When the second node hangs
    Then the invariant "cluster file system freezes" is violated within 60 seconds
    And the invariant "fence before takeover" is violated within 30 seconds

  @known_bad @storage
  Scenario: A wrong manual fencing confirmation unfreezes the file system too early
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      fencing: {method: none}
      """
    And the invariant "cluster file system freezes" is expected to be violated
    When the heartbeat network of the second node is cut
    And the first node has lost sight of the second node within 20 seconds
    And the operator tells the first node by hand that the second node is off
    Then the invariant "cluster file system freezes" is violated within 60 seconds

  @known_bad @storage
  Scenario: Dual primaries without fencing diverge
    Given the topology "gfs2-drbd" is up and "farm" is answering, with
      """
      stack: {dlm: {fencing: false}}
      fencing: {delay: {gfs-01: 24s, gfs-02: 20s}}
      storage:
        drbd:
          - {name: shared, size: 128M, filesystem: gfs2, protocol: C, dual_primary: true, fencing: dont-care,
             timeout: 2s, connect_int: 3s, ping_int: 3s, resync_rate: 20M}
      """
    And the invariant "cluster file system freezes" is expected to be violated
    And the invariant "same on every node" is expected to be violated
    And the invariant "durability" is expected to be violated
    When 20 records have been acknowledged by "farm" on every node within 60 seconds
    And the heartbeat network of the second node is cut
    And the storage network of the second node is cut
    Then the invariant "cluster file system freezes" is violated within 15 seconds
    And the nodes read different things of "farm"
    And acknowledged records of "farm" are lost

  @known_bad @storage @fencing
  Scenario: A false fencing confirmation starts a container on a second host
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering
    And the invariant "fence before takeover" is expected to be violated
    And the fencing device of the active node answers "off" without cutting power
    When the active node hangs
    Then "guest-1" relocates to the standby within 60 seconds
    And the invariant "fence before takeover" is violated within 30 seconds

  @known_bad @storage
  Scenario: A monitor that checks only the mount table misses a lost disk
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering, with
      """
      services:
        images:
          group: [{kind: filesystem, lun: images, mountpoint: /srv/images, monitor_depth: 0, options: barrier=1}]
        guest-1: {failover_budget: 25s}
      """
    And the invariant "failover budget" is expected to be violated
    When the iSCSI session of the active node is ended
    Then the invariant "failover budget" is violated within 40 seconds
    # The records can be read back only on the other node.
    When the power of the active node is cut
    Then "guest-1" relocates to the standby within 25 seconds, counted from "the power of"

  @control @storage
  Scenario: A monitor that reads the disk moves the services off a node that has lost it
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering
    When the iSCSI session of the active node is ended
    Then "guest-1" relocates to the standby within 25 seconds

  @virtual @known_bad @storage
  Scenario: OCFS2 without barriers loses records in a power cut
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering, with
      """
      services:
        images: {group: [{kind: filesystem, lun: images, mountpoint: /srv/images, monitor_depth: 0}]}
      """
    And the invariant "durability" is expected to be violated
    And an outage of "guest-1" is expected: the only storage host is off
    And an outage of "guest-2" is expected: the only storage host is off
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the power of the storage host is cut
    And the power of all cluster nodes is cut at once
    And the storage host is switched on
    And the cluster nodes are switched on
    Then "guest-1" answers within 120 seconds
    And acknowledged records of "guest-1" are lost
