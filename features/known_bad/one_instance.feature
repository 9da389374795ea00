Feature: Daemons that somebody else starts too
  A daemon that is also enabled at boot runs on a node to which its service has not come.

  @known_bad
  Scenario: The daemon is also enabled at boot on the standby
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      # late: the cluster has looked for it there and found nothing, and has started the whole group elsewhere
      nodes:
        rs-02:
          rc_local:
            - "(bash -c 'until echo >/dev/tcp/192.168.98.244/80; do sleep 1; done'; sleep 3; /usr/sbin/nginx -c /etc/nginx/fenceline-web.conf) >/dev/null 2>&1 &"
      """
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    Then the invariant "one instance" is violated within 40 seconds

  @twin
  Scenario: The standby has a daemon of its own
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {rs-02: {rc_local: ["(sleep 25; cd /run; python3 -m http.server 8081) >/dev/null 2>&1 &"]}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And no daemon ran on two nodes

  # Found by chaos. ocf:heartbeat:nginx kills the master and says that it has stopped.
  @known_bad
  Scenario: The workers of a web server that hangs outlive its stop
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    When the process of "web" hangs
    And the active node is rebooted
    Then the invariant "one instance" is violated within 60 seconds

  @twin
  Scenario: The workers of a web server that is well end with its stop
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node is rebooted
    Then "web" relocates to the standby within 60 seconds
    And no daemon ran on two nodes
