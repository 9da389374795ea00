Feature: Broken watchdog
  Pacemaker assumes that a node is down once the poison pill's timeout has passed. Nothing verifies that the node was
  reset.

  @known_bad @fencing
  Scenario: A hung SBD with a broken watchdog allows a double mount
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single mount" is expected to be violated
    And the invariant "single writer" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    And the watchdog of the active node does not fire
    When the daemon "sbd" hangs on the active node
    And the daemon "corosync" hangs on the active node
    Then "web" relocates to the standby within 40 seconds
    And the invariant "fence before takeover" is violated within 30 seconds
    And the invariant "single mount" is violated within 30 seconds
    And the invariant "single writer" is violated within 60 seconds
    And the invariant "one instance" is violated within 60 seconds
