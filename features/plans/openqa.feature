Feature: openQA's tests of high availability
  The cases of https://github.com/os-autoinst/os-autoinst-distri-opensuse, tests/ha, in our own words. Each tag names one
  of them. The applications are stand-ins, and the nodes run Debian's packages.

  @req(openqa:check_cluster_integrity) @req(openqa:check_logs) @req(openqa:iscsi_client) @req(openqa:filesystem)
  Scenario: A new cluster is whole, and its file system on iSCSI moves with the service
    Given the topology "web-iscsi" is up and "web" is answering
    And there are no failed resource actions
    And the file system is mounted only on the active node
    When "web" is moved to the standby
    Then the file system is mounted only on the standby within 30 seconds
    And all nodes have the same configuration
    And no node has core files, crashes, full disks or empty logs

  @req(openqa:fencing/crm) @req(openqa:check_after_reboot)
  Scenario: A node that the operator has fenced comes back
    Given the topology "web-iscsi" is up and "web" is answering
    When the operator fences the active node
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the active node rejoins within 120 seconds
    And there are no failed resource actions

  @req(openqa:fencing/sysrq)
  Scenario: A node whose kernel crashes is fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node panics
    Then "web" relocates to the standby within 30 seconds
    And nothing was taken over before the fencing

  @req(openqa:fencing/kill-corosync) @req(openqa:crash_test/kill-corosync)
  Scenario: A node whose Corosync is killed is fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When corosync alone is killed on the active node, with all its processes
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds

  @req(openqa:crash_test/kill-pacemakerd)
  Scenario: Pacemaker's main process is killed, and started again
    Given the topology "web-iscsi" is up and "web" is answering
    When the daemon "pacemakerd" is killed on the active node
    Then "web" stays on the active node for 15 seconds
    And nobody is fenced

  @req(openqa:crash_test/split-brain)
  Scenario: Of two nodes that lose each other, one is fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When the firewall of the standby drops what comes from the heartbeat network
    Then exactly one node is fenced within 30 seconds
    And "web" answers within 30 seconds

  @req(openqa:priority_fencing_delay)
  Scenario: The node that runs the service wins the race to fence
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {delay: {}, priority_delay: 15s}
      services: {web: {meta: {priority: 10}}}
      """
    When the heartbeat network of the active node is cut
    Then the standby is fenced within 20 seconds
    And "web" stays on the active node for 5 seconds

  @req(openqa:stop_pacemaker)
  Scenario: Pacemaker is stopped on one node
    Given the topology "web-iscsi" is up and "web" is answering
    When pacemaker alone is stopped on the active node
    Then "web" relocates to the standby within 30 seconds
    And nobody is fenced

  @req(openqa:cluster_state_mgmt)
  Scenario: A node's cluster software is stopped and started
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster software of the standby is stopped
    And the cluster software of the standby is started again
    Then all nodes are online within 60 seconds
    And "web" was not interrupted

  @req(openqa:graceful_shutdown)
  Scenario: The whole cluster is stopped and started
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster software is stopped on all nodes at once
    Then "web" stops answering within 30 seconds
    When the cluster software is started on all nodes at once
    Then the cluster has recovered within 90 seconds
    And nobody is fenced

  @req(openqa:cluster_boot_mgmt)
  Scenario: A node whose cluster software is disabled stays out after a reboot
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster software of the standby is disabled at boot
    And the standby is rebooted
    And 60 seconds pass
    Then the standby has no quorum
    When the cluster software of the standby is enabled at boot
    Then all nodes are online within 60 seconds, counted from "is enabled at boot"

  @req(openqa:remove_node) @req(openqa:ha_cluster_join)
  Scenario: A member is removed, joins again, and can take over
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the standby is removed from the cluster
    And the standby is added to the cluster
    Then the cluster has recovered within 90 seconds
    And "webservice" was not interrupted
    When the power of the active node is cut
    Then "webservice" relocates to the standby within 30 seconds

  @req(openqa:sbd) @req(openqa:watchdog) @req(openqa:crash_test/kill-sbd)
  Scenario: The watchdog resets a node whose SBD is killed
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When the process named "sbd: inquisitor" is killed on the active node
    Then the active node is fenced within 15 seconds
    And "web" relocates to the standby within 45 seconds

  @req(openqa:remove_sbd_device) @req(openqa:add_sbd_device)
  Scenario: SBD still fences after a disk was removed and added
    Given the topology "web-iscsi-sbd" is up and "web" is answering, with
      """
      storage:
        iscsi:
          luns:
            - {name: www, size: 64M, filesystem: ext4}
            - {name: sbd-1, size: 4M, filesystem: null}
            - {name: sbd-2, size: 4M, filesystem: null}
            - {name: sbd-3, size: 4M, filesystem: null}
      fencing: {sbd: {luns: [sbd-1, sbd-2, sbd-3]}}
      """
    When the LUN "sbd-3" is removed from SBD
    And the LUN "sbd-3" is added to SBD
    Then the cluster has recovered within 60 seconds, counted from "is added to SBD"
    When the disk behind the LUN "sbd-1" fails
    And the operator fences the standby
    Then the standby is fenced within 20 seconds

  @req(openqa:change_sbd_metadata)
  Scenario: SBD still fences with longer timeouts
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When SBD gets a watchdog timeout of 6 seconds and a msgwait of 12 seconds
    Then all nodes are online within 120 seconds
    When the power of the node that serves now is cut
    Then "web" does not answer for 12 seconds
    And "web" answers within 30 seconds

  @req(openqa:qnetd/split-brain)
  Scenario: The quorum device decides a split
    Given the topology "web-iscsi-qdevice" is up and "web" is answering
    When the heartbeat network of the standby is cut
    Then the standby is fenced within 30 seconds
    And the surviving partition has quorum

  @req(openqa:qnetd/remove-and-add)
  Scenario: The quorum device is removed and added
    Given the topology "web-iscsi-qdevice" is up and "web" is answering
    When the cluster's quorum device is removed
    And the cluster's quorum device is added
    Then the cluster has recovered within 60 seconds
    And "web" was not interrupted
    When the power of the active node is cut
    Then "web" relocates to the standby within 45 seconds

  @req(openqa:dlm) @req(openqa:clvmd_lvmlockd) @req(openqa:vg)
  Scenario: Both nodes write to a shared volume group under the lock manager
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      storage: {iscsi: {luns: [{name: shared, size: 128M, filesystem: gfs2, clustered_lvm: true}]}}
      """
    When 50 records have been acknowledged by "farm" on every node within 60 seconds
    Then every node reads the same of "farm"

  @req(openqa:drbd_passive)
  Scenario: The primary of DRBD moves, with its data
    Given the topology "ledger-drbd" is up and "ledger" is answering
    When "ledger" is moved to the standby
    Then "ledger" relocates to the standby within 30 seconds
    And no acknowledged record of "ledger" is lost

  @req(openqa:haproxy)
  Scenario: HAProxy's address moves
    Given the topology "haproxy-keepalived" is up and "web" is answering
    When the cluster software of the active node is stopped
    Then "web" relocates to the standby within 10 seconds

  @req(openqa:await_upgrade_or_update) @slow
  Scenario: A package is upgraded on one node after the other
    Given the topology "web-iscsi" is up and "web" is answering
    When the package "pacemaker" is upgraded on the standby, which goes on meanwhile
    And all faults are healed
    And the package "pacemaker" is upgraded on the active node, which goes on meanwhile
    And all faults are healed
    Then the cluster has recovered within 120 seconds
    And nobody is fenced
