Feature: Nights that others have had
  What was told of real clusters in public: a mistake in the configuration, and beside it the same night without it.

  # a BMC refuses to cycle the power of a machine that is off
  @known_bad @fencing
  Scenario: The fencing agent cycles the power, and a node that lost it never counts as fenced
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {extra: {ipmi: {method: cycle}}}
      """
    And the invariant "liveness at the end" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the power of the active node is cut
    Then the invariant "liveness at the end" is violated within 60 seconds

  @twin @fencing
  Scenario: The fencing agent cycles the power of a node that hangs
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {extra: {ipmi: {method: cycle}}}
      """
    When the active node hangs
    Then the active node is fenced within 30 seconds
    And "web" relocates to the standby within 45 seconds
    And nothing was taken over before the fencing

  # no client notices that a standby can't be fenced; the next node that is lost takes the service with it
  @known_bad @fencing
  Scenario: The fencing agent cycles the power, and a standby that lost it never counts as fenced
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {extra: {ipmi: {method: cycle}}}
      """
    And the invariant "lost member is fenced" is expected to be violated
    When the power of the standby is cut
    Then the invariant "lost member is fenced" is violated within 120 seconds

  @twin @fencing
  Scenario: The fencing agent switches the power off, and a standby that lost it counts as fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When the power of the standby is cut
    Then the standby is fenced within 30 seconds

  # the address agent asks whether the address is there, not whether anybody reaches it
  @known_bad
  Scenario: The clients' cable of the active node is out, and nobody looks whether clients are reached
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "liveness at the end" is expected to be violated
    When the service network of the active node is cut
    Then the invariant "liveness at the end" is violated within 60 seconds

  @twin
  Scenario: The clients' cable of the active node is out, and a ping resource looks
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {ping: {hosts: [client]}}
      """
    When the service network of the active node is cut
    Then "web" relocates to the standby within 45 seconds
    And nobody is fenced

  @twin @storage @fencing
  Scenario: The source of a resync is lost, and what is half filled is not promoted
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
  Scenario: The source of a resync is lost, and somebody takes what is half filled by force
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
            - {kind: filesystem, drbd: r0, mountpoint: /srv/ledger}
            - {kind: vip, address: 192.168.75.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "no split brain" is expected to be violated
    And an outage of "ledger" is expected: half of its file system is there
    When the replica of "r0" on the standby is invalidated
    And the power of the active node is cut
    Then the invariant "no split brain" is violated within 30 seconds

  # what did not start once is not tried again there
  @known_bad @fencing
  Scenario: A fencing device was away for a while, and its resource stays stopped
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      boot_deadline: 60s
      form_deadline: 30s
      fencing: {watch: 10s}
      """
    And the invariant "whole again" is expected to be violated
    When the fencing device of the active node stops answering
    Then nobody is fenced for 90 seconds

  @twin @fencing
  Scenario: A fencing device was away for a while, and its failures expire
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {resource_defaults: {failure-timeout: 20s}, properties: {cluster-recheck-interval: 15s}}
      fencing: {watch: 10s}
      """
    When the fencing device of the active node stops answering
    Then nobody is fenced for 90 seconds

  # the site is stopped for a check that was late, which is late as well, and its node is shot: no other is better off
  @known_bad @storage @fencing
  Scenario: An array is slow for a while, and checks that do not wait for it cost the node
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

  @twin @storage
  Scenario: An array is slow for a while, and the checks wait for it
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
  Scenario: Somebody reads the mounted disk, the agent may not end that, and a move on purpose costs the node
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www,
               extra: {parameters: {force_unmount: "false"}, operations: {stop: {timeout: 10s}}}}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "fenced only for cause" is expected to be violated
    When a process keeps the mount of "web" busy on the active node
    And "web" is moved to the standby
    Then the invariant "fenced only for cause" is violated within 60 seconds

  # fence_scsi cuts the disk, not the power
  @known_bad @fencing
  Scenario: A node that was fenced from its disk keeps the address
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: scsi}
      """
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    When the heartbeat network of the active node is cut
    Then the invariant "single VIP owner" is violated within 30 seconds

  @twin @fencing
  Scenario: A node that was fenced from its disk, and then switched off
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: levels, levels: [[scsi, ipmi]]}
      """
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 40 seconds
    And the VIP never had two owners

  # IPaddr2 finds its card by the route, which is gone with the interface: the stop has nothing to do, and says yes
  @known_bad
  Scenario: The clients' interface is taken down, and comes back with the address that has moved
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    When the interface of the active node in the service network is taken down
    Then "web" relocates to the standby within 40 seconds
    When all faults are healed
    Then the invariant "single VIP owner" is violated within 10 seconds

  @twin
  Scenario: The clients' interface is taken down, the address knows its card, and a ping tells that it is gone
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {ping: {hosts: [client]}}
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www}
            - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1}}}
            - {kind: daemon, name: nginx}
      """
    When the interface of the active node in the service network is taken down
    Then "web" relocates to the standby within 40 seconds
    When all faults are healed
    Then the VIP never had two owners
