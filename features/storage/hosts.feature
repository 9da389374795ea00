Feature: Containers on a cluster file system
  Every host mounts one OCFS2 file system that holds the root directories of all containers. If a host fails, its
  containers start on another host.

  @storage @fencing
  Scenario: A container restarts on another host when its host loses power
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the power of the active node is cut
    Then "guest-1" relocates to the standby within 40 seconds
    And "guest-2" stays on the standby for 1 second
    And 20 more records are acknowledged by "guest-1" within 70 seconds
    And no acknowledged record of "guest-1" is lost
    And no acknowledged record of "guest-2" is lost
    And nothing was taken over before the fencing
    When all faults are healed
    Then the cluster has recovered within 120 seconds

  @storage @fencing
  Scenario: A container restarts on another host after a heartbeat cut
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the heartbeat network of the active node is cut
    Then the active node is fenced within 30 seconds
    And "guest-1" relocates to the standby within 50 seconds
    And no acknowledged record of "guest-1" is lost
    And nothing was taken over before the fencing

  # The storage host must be back before iSCSI's replacement_timeout. After a server's boot, OCFS2 has had I/O errors.
  @virtual @storage @fencing @control
  Scenario: No record is lost when the storage host and a container host lose power
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering, with
      """
      hardware: virtual-machine
      """
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the power of the storage host is cut
    And the power of the active node is cut
    And the storage host is switched on
    Then "guest-1" answers within 120 seconds
    And no acknowledged record of "guest-1" is lost
    And no acknowledged record of "guest-2" is lost
