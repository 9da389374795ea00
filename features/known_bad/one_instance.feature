Feature: Applications that run outside the cluster's control
  An application runs on a node where its service is not active, for example because it is also enabled at boot.

  @known_bad
  Scenario: An application that is enabled at boot also runs on the standby
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      # Start late: the cluster has probed this node, found nothing, and started the group on the other node.
      nodes:
        rs-02:
          rc_local:
            - "(bash -c 'until echo >/dev/tcp/192.168.98.244/80; do sleep 1; done'; sleep 3; /usr/sbin/nginx -c /etc/nginx/fenceline-web.conf) >/dev/null 2>&1 &"
      """
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    Then the invariant "one instance" is violated within 40 seconds

  @control
  Scenario: An unrelated application on the standby is not a second instance
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {rs-02: {rc_local: ["(sleep 25; cd /run; python3 -m http.server 8081) >/dev/null 2>&1 &"]}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And no daemon ran on two nodes

  # ocf:heartbeat:nginx kills only the master process and reports a successful stop.
  @known_bad
  Scenario: The workers of a hung nginx survive its stop
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    # On a slow machine, the standby has the mount for over a second before it opens the port too.
    And the invariant "group together" may also be violated
    When the process of "web" hangs
    And the active node is rebooted
    Then the invariant "one instance" is violated within 60 seconds

  # The stop takes 13 s. The restart fails, because the workers still have the port.
  @known_bad
  Scenario: A deep monitor moves a hung nginx, whose workers stay behind
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 45s}}
      """
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    # On a slow machine, the standby has the mount for over a second before it opens the port too.
    And the invariant "group together" may also be violated
    When the process of "web" hangs
    Then "web" relocates to the standby within 45 seconds
    And the invariant "one instance" is violated within 50 seconds

  @control
  Scenario: The workers of a healthy nginx exit when it stops
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node is rebooted
    Then "web" relocates to the standby within 60 seconds
    And no daemon ran on two nodes
