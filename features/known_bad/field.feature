Feature: Incidents reported from the field
  Configuration mistakes from public reports about real clusters. Scenarios tagged @control lack the mistake.

  # A BMC refuses to power-cycle a machine that is off.
  @known_bad @fencing
  Scenario: Fencing by power cycle fails for an active node without power
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {extra: {ipmi: {method: cycle}}}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the power of the active node is cut
    Then the invariant "failover budget" is violated within 60 seconds

  # A server's BMC confirms the command at once, and cuts the power a second later. See the warning in fence_ipmilan(8).
  @known_bad @fencing
  Scenario: Fencing by power cycle is confirmed before a hung server is off
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {extra: {ipmi: {method: cycle}}}
      """
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single mount" may also be violated
    When the active node hangs
    Then the invariant "fence before takeover" is violated within 30 seconds

  @control @fencing
  Scenario: Fencing by power cycle works for a hung node whose power goes off at once
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      hardware: virtual-machine
      fencing: {extra: {ipmi: {method: cycle}}}
      """
    When the active node hangs
    Then the active node is fenced within 30 seconds
    And "web" relocates to the standby within 45 seconds
    And nothing was taken over before the fencing

  # Clients do not notice that the standby cannot be fenced, but the next node loss takes the service down.
  @known_bad @fencing
  Scenario: Fencing by power cycle fails for a standby without power
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {extra: {ipmi: {method: cycle}}}
      """
    And the invariant "lost member is fenced" is expected to be violated
    When the power of the standby is cut
    Then the invariant "lost member is fenced" is violated within 120 seconds

  @control @fencing
  Scenario: Fencing by power-off works for a standby without power
    Given the topology "web-iscsi" is up and "web" is answering
    When the power of the standby is cut
    Then the standby is fenced within 30 seconds

  # The IP address agent checks that the address is configured, not that it is reachable.
  @known_bad
  Scenario: Without a ping resource a service network cut goes unnoticed
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {ping: null}
      """
    And the invariant "failover budget" is expected to be violated
    When the service network of the active node is cut
    Then the invariant "failover budget" is violated within 60 seconds

  @control
  Scenario: A ping resource moves the service after a service network cut
    Given the topology "web-iscsi" is up and "web" is answering
    When the service network of the active node is cut
    Then "web" relocates to the standby within 45 seconds
    And nobody is fenced

  @control @storage @fencing
  Scenario: An inconsistent replica is not promoted when its resync source is lost
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage: {drbd: [{name: r0, resync_rate: 2M}]}
      """
    When 20 records have been acknowledged by "ledger" within 30 seconds
    And the replica of "r0" on the standby is invalidated
    And the power of the active node is cut
    Then the standby does not become primary of "r0" for 20 seconds
    When all faults are healed
    Then "ledger" answers within 150 seconds
    And no acknowledged record of "ledger" is lost
    And no replica had a history of its own

  @known_bad @storage @fencing
  Scenario: Forcing an inconsistent replica to primary causes a split brain
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      storage: {drbd: [{name: r0, resync_rate: 1M}]}
      nodes:
        node2:
          rc_local:
            - >-
              (until drbdadm dstate r0 | grep -q ^Inconsistent && drbdadm cstate r0 | grep -q WFConnection; do sleep 1;
              done; drbdadm primary --force r0) >/dev/null 2>&1 &
      services:
        ledger:
          group:
            - {kind: filesystem, drbd: r0, mountpoint: /srv/ledger, monitor_depth: 20}
            - {kind: vip, address: 192.168.75.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "no split brain" is expected to be violated
    And an outage of "ledger" is expected: half of its file system is there
    When the replica of "r0" on the standby is invalidated
    And the power of the active node is cut
    Then the invariant "no split brain" is violated within 30 seconds

  # Pacemaker does not retry a resource on a node where its start has failed.
  @known_bad @fencing
  Scenario: A fence device resource stays stopped after a temporary device outage
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      boot_deadline: 60s
      form_deadline: 30s
      stack: {resource_defaults: {}}
      fencing: {monitor_interval: 10s}
      """
    And the invariant "recovery" is expected to be violated
    When the fencing device of the active node stops answering
    Then nobody is fenced for 90 seconds

  @control @fencing
  Scenario: A fence device resource restarts when its failures expire
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {monitor_interval: 10s}
      """
    When the fencing device of the active node stops answering
    Then nobody is fenced for 90 seconds

  # The monitor times out, then the stop times out, and the node is fenced. The other node has the same slow array.
  @known_bad @storage @fencing
  Scenario: Short operation timeouts get a node fenced when the array is slow
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20,
               extra: {operations: {monitor: {timeout: 4s}, stop: {timeout: 15s}}}}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "fenced only for cause" is expected to be violated
    And an outage of "web" is expected: it is stopped, and starts slowly elsewhere
    When the disk behind the LUN "www" is 3000 ms late
    Then the invariant "fenced only for cause" is violated within 60 seconds
    When the disk behind the LUN "www" works again
    Then "web" answers within 90 seconds

  @control @storage
  Scenario: Long operation timeouts tolerate a slow array
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20,
               extra: {operations: {monitor: {timeout: 60s}}}}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    When the disk behind the LUN "www" is 3000 ms late
    Then nobody is fenced for 40 seconds
    And "web" was not interrupted

  @known_bad @fencing
  Scenario: A busy mount without force_unmount turns a planned move into fencing
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20,
               extra: {parameters: {force_unmount: "false"}, operations: {stop: {timeout: 10s}}}}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "fenced only for cause" is expected to be violated
    When a process keeps the mount of "web" busy on the active node
    And "web" is moved to the standby
    Then the invariant "fenced only for cause" is violated within 60 seconds

  # fence_scsi cuts off disk access, not power.
  @known_bad @fencing
  Scenario: A node that is fenced only from its disk keeps the VIP
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: scsi}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    When the heartbeat network of the active node is cut
    Then the invariant "single VIP owner" is violated within 30 seconds

  @control @fencing
  Scenario: A node that is fenced from its disk and powered off releases the VIP
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: levels, levels: [[scsi, ipmi]]}
      """
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 40 seconds
    And the VIP never had two owners

  # IPaddr2 finds its interface by the route, which disappears with the interface. The stop then does nothing and
  # succeeds.
  @known_bad
  Scenario: An interface that was down comes back with a VIP that has moved
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {ping: null}
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "failover budget" may also be violated
    When the interface of the active node in the service network is taken down
    Then "web" relocates to the standby within 40 seconds
    When all faults are healed
    Then the invariant "single VIP owner" is violated within 10 seconds

  @control
  Scenario: With nic set and a ping resource the VIP leaves an interface that is down
    Given the topology "web-iscsi" is up and "web" is answering
    When the interface of the active node in the service network is taken down
    Then "web" relocates to the standby within 40 seconds
    When all faults are healed
    Then the VIP never had two owners
