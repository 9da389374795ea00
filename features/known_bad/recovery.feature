Feature: Clusters that do not fully recover
  The service survives the fault, but the cluster does not regain its redundancy and would not survive the next one.

  @known_bad @fencing
  Scenario: A rebooted node does not rejoin when its cluster software is not started
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      boot_deadline: 60s
      form_deadline: 30s
      nodes: {rs-01: {rc_local: ["[ ! -e /var/lib/again ] || systemctl stop pacemaker corosync",
                                 "touch /var/lib/again; sync"]}}
      """
    And the invariant "recovery" is expected to be violated
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds

  @control @fencing
  Scenario: A rebooted node rejoins when its cluster software starts late
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {rs-01: {rc_local: ["[ ! -e /var/lib/again ] || (systemctl stop pacemaker corosync; sleep 5;
                                  systemctl start corosync pacemaker) >/dev/null 2>&1 &",
                                 "touch /var/lib/again; sync"]}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds

  @known_bad @fencing
  Scenario: A node that boots within SBD's msgwait learns of its fencing and stops
    Given the topology "web-iscsi-sbd" is up and "web" is answering, with
      """
      hardware: virtual-machine
      boot_deadline: 60s
      form_deadline: 30s
      fencing: {sbd: {delay_start: 0s}}
      """
    And the invariant "recovery" is expected to be violated
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 15 seconds
    When the networks of the active node are restored
    Then "web" relocates to the standby within 40 seconds, counted from "are restored"

  @control @fencing
  Scenario: A node that delays its start beyond SBD's msgwait rejoins
    Given the topology "web-iscsi-sbd" is up and "web" is answering, with
      """
      hardware: virtual-machine
      """
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 15 seconds
    When the networks of the active node are restored
    Then "web" relocates to the standby within 40 seconds, counted from "are restored"
