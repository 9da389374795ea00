Feature: Defects of fence-agents that a later Debian package has fixed
  The scenario reproduces its defect on Debian 12, the default release. Its control has the same cluster and the same
  faults on Debian 13. The commits are those of github.com/ClusterLabs/fence-agents.

  # Fixed by 9d0d0d01 and 34baef58, in 4.13.0. A registration belongs to one session. fence_scsi finds its own key on the
  # disk and does not register the new session, so the disk refuses to remove the key of the lost node.
  @known_bad @fencing @storage
  Scenario: A node with a new iSCSI session cannot fence by reservations
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: scsi}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the iSCSI session of the standby is ended
    And 3 seconds pass
    And all faults are healed
    And 10 seconds pass
    And the power of the active node is cut
    Then the invariant "failover budget" is violated within 45 seconds, counted from "the power"

  @control @fencing @storage
  Scenario: A node with a new iSCSI session registers again before it fences
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      guest: {release: trixie}
      fencing: {method: scsi}
      """
    When the iSCSI session of the standby is ended
    And 3 seconds pass
    And all faults are healed
    And 10 seconds pass
    And the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds, counted from "the power"
