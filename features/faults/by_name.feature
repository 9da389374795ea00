Feature: Faults of one process, unit or file system, and an administrator's slips
  Each fault is shown with a cluster that copes with it, and with one that does not.

  Scenario: A killed worker is replaced by the application itself
    Given the topology "web-iscsi" is up and "web" is answering
    When the process named "nginx: worker" is killed on the active node
    Then "web" answers within 10 seconds
    And "web" stays on the active node

  Scenario: The iSCSI daemon is killed and hangs, which a healthy session does not notice
    Given the topology "web-iscsi" is up and "web" is answering
    When the unit "iscsid" is killed on the standby
    And the process named "iscsid" hangs on the active node
    And 3 seconds pass
    And the process named "iscsid" resumes on the active node
    Then "web" was not interrupted

  @known_bad
  Scenario: Without a monitor that asks for a page, hung workers go unnoticed
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          failover_budget: 15s
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "failover budget" is expected to be violated
    When the process named "nginx: worker" hangs on the active node
    Then the invariant "failover budget" is violated within 30 seconds

  Scenario: An application that is stopped behind the cluster's back is started again
    Given the topology "web-iscsi" is up and "web" is answering
    And there are no failed resource actions
    When the process of "web" is stopped behind the cluster's back
    Then "web" is restarted in place on the active node within 20 seconds

  @fencing
  Scenario: The operator fences the active node
    Given the topology "web-iscsi" is up and "web" is answering
    When the operator fences the active node
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds

  @fencing
  Scenario: A monitor that writes notices a frozen file system
    Given the topology "ledger-drbd" is up and "ledger" is answering, with
      """
      # The monitor and then the stop have to time out.
      services: {ledger: {failover_budget: 120s}}
      """
    When the file system of "ledger" is frozen on the active node
    Then "ledger" relocates to the standby within 120 seconds
    And no acknowledged record of "ledger" is lost
