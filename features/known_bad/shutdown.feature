Feature: Shutdown that does not wait for Pacemaker
  systemd treats a mounted OCFS2 as a network file system and unmounts it during shutdown, in parallel with Pacemaker's
  stop. Ordering Pacemaker after remote-fs.target prevents this.

  @known_bad @storage @fencing
  Scenario: systemd unmounts the cluster file system under running containers
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering, with
      """
      nodes:
        host-01:
          # Without the ordering. The iSCSI session stays, because OCFS2 may panic at the logout before anything shows.
          rc_local:
            - mkdir -p /run/systemd/system/open-iscsi.service.d
            - printf '[Service]\nExecStop=\n' >/run/systemd/system/open-iscsi.service.d/stay.conf
            - systemctl daemon-reload
      """
    And the invariant "placement" is expected to be violated
    And the invariant "fenced only for cause" may also be violated
    When the active node is rebooted
    Then the invariant "placement" is violated within 30 seconds

  @control @storage
  Scenario: Ordering Pacemaker after remote-fs.target gives a clean shutdown
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering
    When the active node is rebooted
    Then "guest-1" relocates to the standby within 60 seconds
    And nobody is fenced
