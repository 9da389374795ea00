Feature: Further defects of Pacemaker that a later Debian package has fixed
  Each defect has a scenario that reproduces it on Debian 12, the default release. Its control has the same cluster and
  the same faults on a release whose package contains the fix. The commits are those of github.com/ClusterLabs/pacemaker.

  # Fixed by cdbfab0858 and 86de9621e2, in 2.1.6. Every attempt times out during priority-fencing-delay.
  @known_bad @fencing
  Scenario: The priority fencing delay uses up the fencing timeout
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {timeout: 10s, delay: {}, priority_delay: 15s}
      services: {web: {meta: {priority: 10}}}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the power of the active node is cut
    Then the invariant "failover budget" is violated within 45 seconds

  @control @fencing
  Scenario: The priority fencing delay is added to the fencing timeout
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      guest: {release: trixie}
      fencing: {timeout: 10s, delay: {}, priority_delay: 15s}
      services: {web: {meta: {priority: 10}}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds

  # Fixed by 09058c9439, in 2.1.6. The member that takes the connection over erases the result of the remote node's ping.
  # The node also publishes an attribute with crm_attribute, without which Pacemaker 3 never records that result.
  @known_bad @fencing
  Scenario: A remote node loses its attributes when its connection moves
    Given the topology "web-remote" is up and "web" is answering, with
      """
      stack: {ping: {rule: must}}
      nodes:
        remote1: {rc_local: ["systemd-run sh -c 'while sleep 4; do crm_attribute -N remote1 -l reboot -n rack -v a; done'"]}
      probe_interval: 100ms
      boot_time: 0s
      """
    And the invariant "moved only for cause" is expected to be violated
    When the power of the member with the connection to node remote1 is cut
    Then the invariant "moved only for cause" is violated within 30 seconds

  @control @fencing
  Scenario: A remote node keeps its attributes when its connection moves
    Given the topology "web-remote" is up and "web" is answering, with
      """
      guest: {release: trixie}
      stack: {ping: {rule: must}}
      nodes:
        remote1: {rc_local: ["systemd-run sh -c 'while sleep 4; do crm_attribute -N remote1 -l reboot -n rack -v a; done'"]}
      probe_interval: 100ms
      boot_time: 0s
      """
    When the power of the member with the connection to node remote1 is cut
    And 20 seconds pass
    Then "web" was not interrupted

  # Fixed by 0912256460 and b0e6544bbf, in 3.0.1, so Debian 13 has it too. The majority takes the connection over. The
  # member without quorum sees its own connection fail, and fences the remote node before it is fenced itself.
  @known_bad @fencing
  Scenario: A member without quorum fences a healthy remote node
    Given the topology "web-remote" is up and "web" is answering, with
      """
      nodes: {node3: {}}
      stack: {quorum: {policy: majority, wait_for_all: false, without_quorum: freeze}}
      """
    And the invariant "fenced only for cause" is expected to be violated
    And the invariant "moved only for cause" may also be violated
    And the fencing device of the member with the connection to node remote1 is 10 seconds slow
    When the heartbeat network splits into the member with the connection to node remote1 and the others
    Then the invariant "fenced only for cause" is violated within 30 seconds

  @control @fencing
  Scenario: A member without quorum leaves a remote node alone
    Given the topology "web-remote" is up and "web" is answering, with
      """
      guest: {release: sid}
      nodes: {node3: {}}
      stack: {quorum: {policy: majority, wait_for_all: false, without_quorum: freeze}}
      """
    And the fencing device of the member with the connection to node remote1 is 10 seconds slow
    When the heartbeat network splits into the member with the connection to node remote1 and the others
    Then node remote1 is not fenced for 20 seconds
    And "web" was not interrupted

  # Fixed by 6e70bb67c2, in 3.0.1. Pacemaker looks at a unit 2 s after it has asked for its start. A unit that still
  # waits for a dependency is inactive, which counts as a failed start, whatever the timeout.
  @known_bad
  Scenario: The start of a unit fails while systemd starts its dependency
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      probe_interval: 100ms
      stack: {resource_defaults: {failure-timeout: 60s}}
      services:
        web:
          group:
            - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1}}}
            - kind: resource
              agent: systemd:nginx
              port: 80
              process: nginx
              probe: {http: /}
              extra: {operations: {start: {timeout: 100s}}}
              files:
                /etc/nginx/sites-enabled/default: "server { listen 80; return 200; }"
                /etc/systemd/system/nginx.service.d/cache.conf: "[Unit]\nWants=cache.service\nAfter=cache.service\n"
                /etc/systemd/system/cache.service: |
                  [Service]
                  ExecStartPre=/bin/sleep 5
                  ExecStart=/bin/sleep infinity
                /etc/systemd/system/pacemaker.service.d/cache.conf: "[Unit]\nWants=cache.service\nAfter=cache.service\n"
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "standby takes over" may also be violated
    When the unit "cache" is killed on the standby
    And the power of the active node is cut
    Then the invariant "failover budget" is violated within 45 seconds, counted from "the power"

  @control
  Scenario: The start of a unit waits until systemd has started its dependency
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      guest: {release: sid}
      probe_interval: 100ms
      stack: {resource_defaults: {failure-timeout: 60s}}
      services:
        web:
          group:
            - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1}}}
            - kind: resource
              agent: systemd:nginx
              packages: [nginx]
              port: 80
              process: nginx
              probe: {http: /}
              extra: {operations: {start: {timeout: 100s}}}
              files:
                /etc/nginx/sites-enabled/default: "server { listen 80; return 200; }"
                /etc/systemd/system/nginx.service.d/cache.conf: "[Unit]\nWants=cache.service\nAfter=cache.service\n"
                /etc/systemd/system/cache.service: |
                  [Service]
                  ExecStartPre=/bin/sleep 5
                  ExecStart=/bin/sleep infinity
                /etc/systemd/system/pacemaker.service.d/cache.conf: "[Unit]\nWants=cache.service\nAfter=cache.service\n"
      """
    When the unit "cache" is killed on the standby
    And the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds, counted from "the power"

  # Fixed by 20b1aaff9b, in 3.0.1. The monitor of a unit that is deactivating is pending, and never times out. Here the
  # unit's last command signs off at a local registry, which hangs.
  @known_bad @fencing
  Scenario: A dead unit that is stuck in its cleanup is not recovered
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      probe_interval: 100ms
      boot_time: 0s
      services:
        web:
          failover_budget: 50s
          group:
            - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1}}}
            - kind: resource
              agent: systemd:nginx
              port: 80
              process: nginx
              probe: {http: /}
              monitor: 5s
              extra: {operations: {monitor: {timeout: 10s}, stop: {timeout: 10s}}}
              files:
                /etc/nginx/sites-enabled/default: "server { listen 80; return 200; }"
                /etc/systemd/system/nginx.service.d/registry.conf: |
                  [Service]
                  ExecStopPost=-/usr/bin/socat -u TCP:127.0.0.1:8500 -
                  TimeoutStopSec=5min
                /etc/systemd/system/registry.service: |
                  [Service]
                  ExecStart=/usr/bin/socat TCP-LISTEN:8500,bind=127.0.0.1,fork,reuseaddr EXEC:/bin/true
                /etc/systemd/system/pacemaker.service.d/registry.conf: "[Unit]\nWants=registry.service\nAfter=registry.service\n"
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "standby takes over" may also be violated
    When 10 seconds pass
    And the unit "registry" hangs on the active node
    And the process of "web" is killed
    Then the invariant "failover budget" is violated within 60 seconds, counted from "is killed"

  @control @fencing
  Scenario: The monitor of a unit that is stuck in its cleanup times out
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      guest: {release: sid}
      probe_interval: 100ms
      boot_time: 0s
      services:
        web:
          failover_budget: 50s
          group:
            - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1}}}
            - kind: resource
              agent: systemd:nginx
              packages: [nginx]
              port: 80
              process: nginx
              probe: {http: /}
              monitor: 5s
              extra: {operations: {monitor: {timeout: 10s}, stop: {timeout: 10s}}}
              files:
                /etc/nginx/sites-enabled/default: "server { listen 80; return 200; }"
                /etc/systemd/system/nginx.service.d/registry.conf: |
                  [Service]
                  ExecStopPost=-/usr/bin/socat -u TCP:127.0.0.1:8500 -
                  TimeoutStopSec=5min
                /etc/systemd/system/registry.service: |
                  [Service]
                  ExecStart=/usr/bin/socat TCP-LISTEN:8500,bind=127.0.0.1,fork,reuseaddr EXEC:/bin/true
                /etc/systemd/system/pacemaker.service.d/registry.conf: "[Unit]\nWants=registry.service\nAfter=registry.service\n"
      """
    When 10 seconds pass
    And the unit "registry" hangs on the active node
    And the process of "web" is killed
    Then "web" relocates to the standby within 50 seconds, counted from "is killed"
