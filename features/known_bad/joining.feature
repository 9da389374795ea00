Feature: A split while a node joins
  Found by chaos, on a cluster whose fencing is in order. Pacemaker starts on a node, sees the peer in Corosync's
  membership, and loses it before the DC's offer to join has come. It takes a member of which it has heard nothing else for
  cleanly down (join_make_offer in daemons/controld/controld_join_dc.c), and so does the DC the other one: nobody is fenced,
  and with two_node both have quorum. The longer the token, the longer that moment.

  Background:
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 5s}
      """

  @known_bad @fencing
  Scenario: Pacemaker starts just after the heartbeat was cut, and takes over without fencing
    Given the invariant "single mount" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single writer" may also be violated
    And the invariant "one instance" may also be violated
    And the invariant "lost member is fenced" may also be violated
    # one after the other by hand: to mend "pacemaker alone is stopped" would wait for a join that never comes
    When the cluster software of the standby is stopped
    And corosync is started again on the standby
    And 10 seconds pass
    And the heartbeat network of the standby is cut
    And pacemaker is started again on the standby
    Then the invariant "single VIP owner" is violated within 60 seconds

  @twin @fencing
  Scenario: Pacemaker starts when Corosync has missed the peer, and fences whom it has never seen
    When pacemaker alone is stopped on the standby
    And the heartbeat network of the standby is cut
    And 15 seconds pass
    And pacemaker is started again on the standby
    Then the active node is fenced within 60 seconds
    And "web" relocates to the standby within 60 seconds
    And nothing was taken over before the fencing
