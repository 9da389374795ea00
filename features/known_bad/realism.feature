Feature: Mistakes that a kinder test cluster would hide
  A server's BMC takes a second, and a node boots with the distribution's units as the administrator left them.

  @known_bad @fencing
  Scenario: Without a fence delay, both nodes fence each other
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {delay: {}}
      """
    And the invariant "failover budget" is expected to be violated
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And the standby is fenced within 20 seconds
    And the invariant "failover budget" is violated within 60 seconds

  # No invariant is violated, so the steps check the defect, and the scenario lacks the tag @known_bad.
  @fencing
  Scenario: SBD keeps a node out whose iSCSI initiator does not start at boot
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When the command "systemctl disable open-iscsi" is run on the standby
    And the standby is rebooted
    And 60 seconds pass
    Then the command "systemctl is-active pacemaker" exits with status 3 on the standby
    When the command "systemctl enable --now open-iscsi" is run on the standby
    Then the cluster has recovered within 120 seconds

  @known_bad
  Scenario: An application that is enabled at boot also starts on the standby
    Given the topology "orders-drbd" is up and "orders" is answering
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "no service without quorum" may also be violated
    # Pacemaker finds the application on two nodes, and restarts it.
    And the invariant "moved only for cause" may also be violated
    When the command "systemctl add-wants multi-user.target orders" is run on the standby
    And the standby is rebooted
    Then the invariant "one instance" is violated within 90 seconds

  @known_bad
  Scenario: A front end that listens on loopback answers no client
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: vip, address: 192.168.98.244}
            - {kind: vip, address: 192.168.98.245}
            - kind: resource
              agent: systemd:nginx
              port: 80
              probe: {http: /}
              other_ports: {8080: {http: /}, 8081: {http: /}}
              files:
                /etc/nginx/sites-enabled/default: "server { listen 80; listen 8080; listen 127.0.0.1:8081; return 200; }"
      """
    And the invariant "every endpoint" is expected to be violated
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And the invariant "every endpoint" is violated within 5 seconds
