Feature: Defects of Debian 13's packages
  Two programs have not followed Pacemaker 3. The shipped topologies work around both in rc_local, which the seeded
  defects leave out. The last defect is Pacemaker's own. See docs/reference/defects.md.

  @known_bad @storage @fencing
  Scenario: DRBD's fence-peer handler does not see that Pacemaker 3 has fenced the peer
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      guest: {release: trixie}
      nodes: {node1: {rc_local: []}, node2: {rc_local: []}}
      """
    And the invariant "failover budget" is expected to be violated
    When the power of the active node is cut
    Then "ledger" relocates to the standby within 150 seconds

  @control @storage @fencing
  Scenario: DRBD's fence-peer handler sees the fencing if it reads timestamps
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      guest: {release: trixie}
      """
    When the power of the active node is cut
    Then "ledger" relocates to the standby within 45 seconds

  # The fenced node stays off, because its return would end the freeze.
  # With the usual timeout, the freeze also fails the monitor, and the frozen node is fenced as soon as the other is back.
  @known_bad @storage @fencing
  Scenario: GFS2 stays frozen because dlm_stonith cannot load its library
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      guest: {release: trixie}
      fencing: {action: "off"}
      nodes: {gfs-01: {rc_local: []}, gfs-02: {rc_local: []}}
      services:
        farm:
          group:
            - {kind: filesystem, lun: shared, mountpoint: /srv/shared, monitor_depth: 10,
               extra: {operations: {monitor: {timeout: 180s}}}}
            - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger", deep_monitor: 5s}
      """
    And the invariant "failover budget" is expected to be violated
    When the power of the second node is cut
    Then the invariant "failover budget" is violated within 90 seconds
    # The records can be read back only after the freeze.
    When all faults are healed
    Then "farm" is written through the first node again within 90 seconds

  @control @storage @fencing
  Scenario: GFS2 continues if dlm_stonith finds its library
    Given the topology "gfs2-iscsi" is up and "farm" is answering, with
      """
      guest: {release: trixie}
      fencing: {action: "off"}
      """
    When the power of the second node is cut
    Then "farm" is written through the first node again within 40 seconds

  # No fix is known, and 2.1.5 does not have this defect. attrd_updater cannot say that its node is a remote node, so
  # pacemaker-attrd takes it for an unknown member, and does not write the result of its ping to the CIB.
  @known_bad
  Scenario: Pacemaker 3 ignores the failed ping of a remote node
    Given the topology "web-remote" is up and "web" is answering, with
      """
      guest: {release: trixie}
      probe_interval: 100ms
      services: {web: {failover_budget: 30s}}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "standby takes over" may also be violated
    When the service network of node remote1 is cut
    Then the invariant "failover budget" is violated within 40 seconds
    And a log contains "Cannot (update|write) pingd.remote1.='0'"

  @control
  Scenario: Pacemaker 2 acts on the failed ping of a remote node
    Given the topology "web-remote" is up and "web" is answering, with
      """
      probe_interval: 100ms
      services: {web: {failover_budget: 30s}}
      """
    When the service network of node remote1 is cut
    Then "web" fails over within 30 seconds
