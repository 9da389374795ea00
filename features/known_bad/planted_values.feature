Feature: Wrong values that are planted
  What a topology would be refused for is caught where it is planted.

  @known_bad @fencing
  Scenario: The only fencing device hangs on its node's own supply
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {bmc_supply: node}
      mistakes: [bmc-on-node-supply]
      """
    And the invariant "liveness at the end" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the power of the active node is cut
    Then "web" stops answering within 5 seconds
    And the invariant "liveness at the end" is violated within 60 seconds

  # keepalived takes nopreempt for void where a director begins as MASTER
  @known_bad
  Scenario: Both directors begin as MASTER, and the one that returns takes the address back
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

  # of two nodes the one that is left has no quorum until the device has decided
  @known_bad @fencing @quorum
  Scenario: The watchdog does not wait for the quorum device, and who survives resets itself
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

  @twin @fencing @quorum
  Scenario: The watchdog waits for the quorum device
    Given the topology "web-iscsi-qdevice" is up and "web" is answering, with
      """
      fencing: {method: sbd, sbd: {watchdog_timeout: 8s}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 45 seconds
    And the standby is not fenced for 20 seconds
