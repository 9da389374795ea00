Feature: A shutdown that does not wait for Pacemaker
  Found by chaos, three times. systemd takes a mounted OCFS2 for a network file system of its own, and unmounts it at a
  shutdown side by side with Pacemaker's stop, unless that is ordered after remote-fs.target.

  @known_bad @storage @fencing
  Scenario: systemd unmounts the cluster file system under the containers that run from it
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering
    And the invariant "placement" is expected to be violated
    And the invariant "fenced only for cause" may also be violated
    When the active node is rebooted
    Then the invariant "placement" is violated within 30 seconds

  @twin @storage
  Scenario: Pacemaker is stopped before the network file systems, and unmounts its own
    Given the topology "kvm-ocfs2" is up and "guest-1" is answering, with
      """
      nodes:
        host-01:
          rc_local:
            - mkdir -p /run/systemd/system/resource-agents-deps.target.d
            - printf '[Unit]\nAfter=remote-fs.target\n' >/run/systemd/system/resource-agents-deps.target.d/remote-fs.conf
            - systemctl daemon-reload
            - systemctl start remote-fs.target
      """
    When the active node is rebooted
    Then "guest-1" relocates to the standby within 60 seconds
    And nobody is fenced
