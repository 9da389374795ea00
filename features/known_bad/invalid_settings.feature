Feature: Seeded invalid settings
  Topology validation normally rejects these settings. The `mistakes` key allows them, and the run must show their
  effect.

  @known_bad @fencing
  Scenario: A BMC on its node's power supply blocks the failover after a power cut
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {bmc_supply: node}
      mistakes: [bmc-on-node-supply]
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the power of the active node is cut
    Then "web" stops answering within 5 seconds
    And the invariant "failover budget" is violated within 60 seconds

  # keepalived ignores nopreempt on a director whose initial state is MASTER.
  @known_bad
  Scenario: Initial state MASTER on both directors causes an unwanted failback
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {states: {lb1: MASTER, lb2: MASTER}}
      services: {web: {domain: {failback: false}}}
      mistakes: [two-masters, master-without-preemption]
      """
    And the invariant "moved only for cause" is expected to be violated
    When the power of the active node is cut
    Then "web" relocates to the standby within 10 seconds
    When the active node is switched on
    Then the invariant "moved only for cause" is violated within 60 seconds

  # The survivor of two nodes has no quorum until the quorum device has voted.
  @known_bad @fencing @quorum
  Scenario: A watchdog timeout below the quorum device's timeout resets the survivor
    Given the topology "web-iscsi-qdevice" is up and "web" is answering, with
      """
      stack: {quorum: {device_timeout: 10s, sync_timeout: 30s}}
      fencing: {method: sbd, sbd: {watchdog_timeout: 5s}}
      mistakes: [watchdog-below-quorum-device]
      """
    And the invariant "fenced only for cause" is expected to be violated
    And an outage of "web" is expected: nobody is left to serve
    When the power of the active node is cut
    Then the invariant "fenced only for cause" is violated within 40 seconds

  @control @fencing @quorum
  Scenario: A watchdog timeout above the quorum device's timeout spares the survivor
    Given the topology "web-iscsi-qdevice" is up and "web" is answering, with
      """
      fencing: {method: sbd, sbd: {watchdog_timeout: 8s}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 45 seconds
    And the standby is not fenced for 20 seconds
