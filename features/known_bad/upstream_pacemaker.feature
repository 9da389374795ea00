Feature: Defects that Pacemaker and resource-agents have fixed since Debian 12
  Each defect has a scenario that reproduces it on Debian 12, the default release. Its control has the same cluster and
  the same faults on Debian 13, whose packages contain the fix.

  # Fixed by ClusterLabs/pacemaker d8e08729ad, in 2.1.6. pacemaker-remoted requests a shutdown and exits at once.
  @known_bad @fencing
  Scenario: A remote node exits before its resources have stopped
    Given the topology "web-remote" is up and "web" is answering
    And the invariant "fenced only for cause" is expected to be violated
    When the cluster software of node remote1 is stopped
    Then the invariant "fenced only for cause" is violated within 20 seconds

  @control @fencing
  Scenario: A remote node waits until its resources have stopped
    Given the topology "web-remote" is up and "web" is answering, with
      """
      guest: {release: trixie}
      """
    When the cluster software of node remote1 is stopped
    Then "web" relocates to node node1 within 20 seconds
    And nobody is fenced for 10 seconds

  # Fixed by ClusterLabs/pacemaker d2123dac84 and a6eef30076, in 2.1.6. Every attempt times out during pcmk_delay_base.
  @known_bad @fencing
  Scenario: A static fencing delay uses up the fencing timeout
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {timeout: 10s, delay: {rs-01: 15s, rs-02: 0s}}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the power of the active node is cut
    Then the invariant "failover budget" is violated within 45 seconds

  @control @fencing
  Scenario: A static fencing delay is added to the fencing timeout
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      guest: {release: trixie}
      fencing: {timeout: 10s, delay: {rs-01: 15s, rs-02: 0s}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds

  # Fixed by ClusterLabs/pacemaker 973257f813, in 2.1.8. The fencer ignores the unit, and kills the agent after 2 s.
  # power_wait has the default of fence_ipmilan.
  @known_bad @fencing
  Scenario: A fence timeout in minutes is read as seconds
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {power_wait: 2s, extra: {ipmi: {pcmk_reboot_timeout: 2min}}}
      """
    And the invariant "failover budget" is expected to be violated
    When the active node hangs
    Then the invariant "failover budget" is violated within 45 seconds

  @control @fencing
  Scenario: A fence timeout in minutes is read with its unit
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      guest: {release: trixie}
      fencing: {power_wait: 2s, extra: {ipmi: {pcmk_reboot_timeout: 2min}}}
      """
    When the active node hangs
    Then "web" relocates to the standby within 30 seconds

  # Fixed by ClusterLabs/resource-agents 38eaf00bc, in 4.16.0. Debian's nfs-server unit starts rpc.statd, which keeps
  # /var/lib/nfs busy. The stop fails, so the node is fenced.
  @known_bad @storage @fencing
  Scenario: The stop of an NFSv4-only server leaves statd running
    Given the topology "ha-nfs" is up and "nfs" is answering, with
      """
      services:
        nfs:
          group:
            - {kind: filesystem, lun: data, mountpoint: /srv/nfs, monitor_depth: 20}
            - {kind: daemon, name: nfs-server, monitor: 5s, grace: 45s, extra: {parameters: {nfsv4_only: "true"}}}
            - {kind: export}
            - {kind: vip, address: 192.168.72.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      """
    And the invariant "fenced only for cause" is expected to be violated
    When the active node is put into standby
    Then the invariant "fenced only for cause" is violated within 20 seconds

  @control @storage @fencing
  Scenario: The stop of an NFSv4-only server stops statd too
    Given the topology "ha-nfs" is up and "nfs" is answering, with
      """
      guest: {release: trixie}
      services:
        nfs:
          group:
            - {kind: filesystem, lun: data, mountpoint: /srv/nfs, monitor_depth: 20}
            - {kind: daemon, name: nfs-server, monitor: 5s, grace: 45s, extra: {parameters: {nfsv4_only: "true"}}}
            - {kind: export}
            - {kind: vip, address: 192.168.72.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      """
    When the active node is put into standby
    Then "nfs" relocates to the standby within 30 seconds
    And nobody is fenced

  # Fixed by ClusterLabs/pacemaker ac33b2c308 and 2bfffdae06, in 2.1.8. stonith-watchdog-timeout is 20 s, and each wait
  # for it is cut short. The fix tolerates this configuration, which upstream calls arguably a mistake.
  @known_bad @fencing
  Scenario: Watchdog fencing never ends if the fencing timeout is shorter
    Given the topology "web-bond" is up and "web" is answering, with
      """
      fencing: {timeout: 15s, sbd: {watchdog_timeout: 10s, delay_start: 30s}}
      mistakes: [stonith-timeout-below-msgwait]
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the power of the active node is cut
    Then the invariant "failover budget" is violated within 60 seconds

  @control @fencing
  Scenario: Watchdog fencing extends a fencing timeout that is shorter
    Given the topology "web-bond" is up and "web" is answering, with
      """
      guest: {release: trixie}
      fencing: {timeout: 15s, sbd: {watchdog_timeout: 10s, delay_start: 30s}}
      mistakes: [stonith-timeout-below-msgwait]
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 45 seconds

  # Fixed by ClusterLabs/resource-agents 78622f1d3, in 4.13.0. The fixed agent orders Pacemaker after remote-fs.target.
  # rc_local leaves out the topology's workaround. It only starts that target, as a standard Debian boot does.
  # The node loses its disk under the running containers, and OCFS2 panics.
  @known_bad @storage @fencing
  Scenario: The Filesystem agent does not order a shutdown after the cluster
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering, with
      """
      nodes: {host-01: {rc_local: [systemctl start remote-fs.target]}}
      """
    And the invariant "fenced only for cause" is expected to be violated
    And the invariant "placement" may also be violated
    When the active node is rebooted
    Then the invariant "fenced only for cause" is violated within 60 seconds

  @control @storage @fencing
  Scenario: The Filesystem agent orders a shutdown after the cluster
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering, with
      """
      guest: {release: trixie}
      nodes: {host-01: {rc_local: [systemctl start remote-fs.target]}}
      """
    When the active node is rebooted
    Then "guest-1" relocates to the standby within 60 seconds
    And nobody is fenced

  # Fixed by ClusterLabs/pacemaker 512556ebd8 and 018ad6d5fd, in 2.1.7. The ping rule gives the node that returns a higher
  # score. A running instance moves there, and another starts in its place. 1 is Pacemaker's default stickiness for clones.
  @known_bad
  Scenario: A healthy clone instance is moved to a node that returns
    Given the topology "web-remote" is up and "web" is answering, with
      """
      services:
        pool:
          active: all
          group: [{kind: daemon, name: nginx, port: 8080, document_root: /srv/pool}]
          meta: {resource-stickiness: 1}
      """
    And the invariant "moved only for cause" is expected to be violated
    When node node2 is put into standby
    And the ping node client answers no ping
    And 18 seconds pass
    And node node2 is taken out of standby
    Then the invariant "moved only for cause" is violated within 40 seconds

  @control
  Scenario: A new clone instance starts on a node that returns
    Given the topology "web-remote" is up and "web" is answering, with
      """
      guest: {release: trixie}
      services:
        pool:
          active: all
          group: [{kind: daemon, name: nginx, port: 8080, document_root: /srv/pool}]
          meta: {resource-stickiness: 1}
      """
    When node node2 is put into standby
    And the ping node client answers no ping
    And 18 seconds pass
    And node node2 is taken out of standby
    Then 10 seconds pass
    And "web" was not interrupted

  # Fixed by ClusterLabs/pacemaker f44c954942, in 3.0.0. node1 holds the connection, and loses power in the middle of a message.
  # pacemaker-remoted waits for the rest in a blocking read, and does not answer the handshake of node2. The firewall rule
  # widens that moment: it lets only the header of a large reply through, and is gone with the power.
  @known_bad @fencing
  Scenario: Half a message from a lost member blocks a remote node
    Given the topology "web-remote" is up and "web" is answering
    And the invariant "fenced only for cause" is expected to be violated
    When the command "nft 'table ip half { chain out { type filter hook output priority 0; tcp dport 3121 meta length > 1000 drop; }; }'" is run on node node1
    And the command "cibadmin --query >/dev/null 2>&1 &" is run on node remote1
    And 2 seconds pass
    And the power of node node1 is cut
    Then the invariant "fenced only for cause" is violated within 40 seconds

  @control @fencing
  Scenario: Half a message from a lost member does not block a remote node
    Given the topology "web-remote" is up and "web" is answering, with
      """
      guest: {release: trixie}
      """
    When the command "nft 'table ip half { chain out { type filter hook output priority 0; tcp dport 3121 meta length > 1000 drop; }; }'" is run on node node1
    And the command "cibadmin --query >/dev/null 2>&1 &" is run on node remote1
    And 2 seconds pass
    And the power of node node1 is cut
    Then node remote1 is not fenced for 30 seconds
    And "web" was not interrupted
