Feature: Partition while a node joins
  This happens although fencing is configured correctly. Pacemaker starts on a node, sees the peer in Corosync's
  membership, and loses it before the DC's join offer arrives. Each side treats a member that it knows nothing else
  about as cleanly down (join_make_offer in daemons/controld/controld_join_dc.c). No node is fenced, and with two_node
  both have quorum. A longer token timeout widens the window.

  @known_bad @fencing
  Scenario: Pacemaker takes over without fencing when it starts just after a heartbeat cut
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 5s}
      """
    And the invariant "single mount" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single writer" may also be violated
    And the invariant "one instance" may also be violated
    And the invariant "lost member is fenced" may also be violated
    # Start the daemons one by one. Healing "pacemaker alone is stopped" would wait for a join that never happens.
    When the cluster software of the standby is stopped
    And corosync is started again on the standby
    And 10 seconds pass
    And the heartbeat network of the standby is cut
    And pacemaker is started again on the standby
    Then the invariant "single VIP owner" is violated within 60 seconds, counted from "pacemaker is started"

  @known_bad @fencing
  Scenario: Both nodes mount the disk with the default timers
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 3s, dc_deadtime: 20s, resource_defaults: {}, ping: null, properties: {cluster-recheck-interval: 15min}}
      """
    And the invariant "single mount" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single writer" may also be violated
    And the invariant "one instance" may also be violated
    And the invariant "lost member is fenced" may also be violated
    When the cluster software of the standby is stopped
    And corosync is started again on the standby
    And 10 seconds pass
    And the heartbeat network of the standby is cut
    And pacemaker is started again on the standby
    Then the invariant "single VIP owner" is violated within 60 seconds, counted from "pacemaker is started"

  @control @fencing
  Scenario: Pacemaker fences the unseen peer when it starts after the token timeout
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 5s}
      """
    When pacemaker alone is stopped on the standby
    And the heartbeat network of the standby is cut
    And 15 seconds pass
    And pacemaker is started again on the standby
    Then the active node is fenced within 60 seconds, counted from "pacemaker is started"
    And "web" relocates to the standby within 60 seconds, counted from "pacemaker is started"
    And nothing was taken over before the fencing
