Feature: A watchdog that does not fire
  Pacemaker takes a node for dead when its pill has had time enough. Nobody looks whether it was swallowed.

  @known_bad @fencing
  Scenario: SBD hangs, and the watchdog does not fire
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
