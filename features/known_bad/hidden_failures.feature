Feature: Failures that the failover budget does not reveal
  The service returns within its failover budget, but the cluster still misbehaves: it fences or moves without cause,
  fences twice, or cannot use its standby. Scenarios tagged @control lack the defect and must pass.

  @known_bad @fencing
  Scenario: Without wait_for_all a heartbeat cut causes a fencing loop
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {quorum: {wait_for_all: false}}
      """
    And the invariant "one fault, one fencing" is expected to be violated
    And an outage of "web" is expected: the two shoot each other in turn
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And the invariant "one fault, one fencing" is violated within 180 seconds

  @control @fencing
  Scenario: With wait_for_all the fenced node waits while the heartbeat is cut
    Given the topology "web-iscsi" is up and "web" is answering
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the standby is not fenced for 30 seconds

  @known_bad @fencing
  Scenario: A fencing delay that favours the standby gets the active node fenced
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      survivor: serving
      """
    And the invariant "serving side survives" is expected to be violated
    When the heartbeat network of the active node is cut
    Then the invariant "serving side survives" is violated within 60 seconds

  @control @fencing
  Scenario: A fencing delay that favours the active node keeps the service in place
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      survivor: serving
      fencing: {delay: {rs-01: 20s, rs-02: 0s}}
      """
    When the heartbeat network of the active node is cut
    Then the standby is fenced within 40 seconds
    And "web" stays on the active node for 5 seconds

  @known_bad @fencing
  Scenario: A forgotten ban keeps the standby from taking over
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-01:
          rc_local:
            - >-
              (until crm_resource -Q -r web -W; do sleep 1; done;
              crm_resource --ban -r web -N rs-02) >/dev/null 2>&1 &
      services: {web: {failover_budget: 180s}}
      """
    And the invariant "standby takes over" is expected to be violated
    Then nobody is fenced for 5 seconds
    When the power of the active node is cut
    Then the invariant "standby takes over" is violated within 180 seconds

  @control @fencing
  Scenario: The standby takes over after a ban was cleared
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-01:
          rc_local:
            - >-
              test -e /root/banned || (touch /root/banned; sync; until crm_resource -Q -r web -W; do sleep 1; done;
              crm_resource --ban -r web -N rs-02; crm_resource --clear -r web) >/dev/null 2>&1 &
      """
    Then nobody is fenced for 5 seconds
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And "web" stays on the standby for 10 seconds

  @known_bad @fencing
  Scenario: A full log disk keeps the standby from taking over
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-02:
          rc_local:
            - >-
              (sleep 8; fallocate -l $(($(stat -f -c %f /var/log) * 4000)) /var/log/forgotten;
              cat /dev/zero > /var/log/rest || sync) >/dev/null 2>&1 &
      services: {web: {failover_budget: 180s}}
      """
    And the invariant "standby takes over" is expected to be violated
    Then nobody is fenced for 5 seconds
    When the power of the active node is cut
    Then the invariant "standby takes over" is violated within 180 seconds

  @control @fencing
  Scenario: The standby takes over after its full log disk was cleaned up
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-02:
          rc_local:
            - >-
              (sleep 8; fallocate -l $(($(stat -f -c %f /var/log) * 4000)) /var/log/forgotten;
              cat /dev/zero > /var/log/rest || rm /var/log/forgotten /var/log/rest) >/dev/null 2>&1 &
      """
    Then nobody is fenced for 5 seconds
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds

  @known_bad
  Scenario: A paused master takes the VIP back despite nopreempt
    Given the topology "lvs-keepalived" is up and "web" is answering
    And the invariant "moved only for cause" is expected to be violated
    When the active node hangs
    Then "web" relocates to the standby within 5 seconds
    When 5 seconds pass
    And the active node wakes up
    Then the invariant "moved only for cause" is violated within 20 seconds

  @control
  Scenario: A paused master takes the VIP back and announces it when failback is enabled
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      services: {web: {domain: {failback: true}}}
      """
    When the active node hangs for 5 seconds
    Then "web" relocates to the standby within 5 seconds
    And "web" relocates to the active node within 20 seconds
    And every client of "web" is answered again within 20 seconds
    And the VIP never had two owners

  @control
  Scenario: A master that lost power leaves the VIP in place when it returns
    Given the topology "lvs-keepalived" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    When the active node is switched on
    Then the cluster has recovered within 60 seconds
    And "web" stays on the standby for 5 seconds

  @known_bad
  Scenario: A flapping track script moves the VIP back and forth
    Given the topology "haproxy-keepalived" is up and "web" is answering, with
      """
      stack:
        track_scripts:
          load: {script: "/usr/bin/bash -c '[ $(hostname) = lb2 ] || [ $(( $(date +%s) / 8 % 2 )) = 0 ]'", weight: -150}
      """
    And the invariant "moved only for cause" is expected to be violated
    And the invariant "healthy cluster fences nobody" is expected to be violated
    Then the invariant "moved only for cause" is violated within 40 seconds

  @control
  Scenario: A flapping track script is tolerated with a high fall count
    # The script counts its runs, so that it starts with a success: keepalived applies a first failure at once.
    Given the topology "haproxy-keepalived" is up and "web" is answering, with
      """
      stack:
        track_scripts:
          load: {script: "/usr/bin/bash -c 'echo >>/run/checks; [ $(hostname) = lb2 ] || [ $(( $(wc -l </run/checks) / 8 % 2 )) = 0 ]'", weight: -150, fall: 20}
      """
    Then "web" stays on the active node for 20 seconds

  @known_bad
  Scenario: A move constraint that was never cleared causes an unwanted failback
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {action: "off"}
      """
    And the invariant "moved only for cause" is expected to be violated
    When "web" is moved to the standby
    Then "web" relocates to the standby within 30 seconds
    When the power of the standby is cut
    Then "web" relocates to the active node within 45 seconds
    When the standby is switched on
    Then the invariant "moved only for cause" is violated within 90 seconds

  @control
  Scenario: A move constraint that was cleared causes no failback
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {action: "off"}
      """
    When "web" is moved to the standby
    Then "web" relocates to the standby within 30 seconds
    When all faults are healed
    And the power of the standby is cut
    Then "web" relocates to the active node within 45 seconds, counted from "the power of the standby"
    When the standby is switched on
    Then the standby rejoins within 90 seconds
    And "web" stays on the active node for 10 seconds

  @known_bad @fencing
  Scenario: A stray script fences a healthy node
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      # Wait for the harmless property change, however slow the host is.
      nodes:
        rs-02:
          rc_local:
            - "(until crm_attribute -Gqn cluster-recheck-interval | grep -qx 73s; do sleep 2; done; sleep 5; stonith_admin --reboot rs-01) >/dev/null 2>&1 &"
      """
    And the invariant "fenced only for cause" is expected to be violated
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    Then the invariant "fenced only for cause" is violated within 60 seconds

  @control @fencing
  Scenario: A script that only reads the fencing history has no effect
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {rs-02: {rc_local: ["(sleep 20; stonith_admin --history rs-01 --verbose) >/dev/null 2>&1 &"]}}
      """
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    Then nobody is fenced for 15 seconds
    And "web" stays on the active node for 1 second

  @known_bad @fencing
  Scenario: A node that rejoins before a slow device confirms is fenced twice
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {delay: {rs-02: 60s}, timeout: 150s}
      services: {web: {failover_budget: 300s}}
      """
    And the invariant "one fault, one fencing" is expected to be violated
    And an outage of "web" is expected: the node learns of its fencing after it has rejoined, and is fenced again
    # The device's last reply must arrive after the node has rejoined, and fence_ipmilan allows no longer delay. On a
    # loaded host the node has not rejoined by then. Pacemaker learns that it was fenced and stops (fence-reaction), so
    # there is no second fencing and the scenario fails. Run it again on an idle host.
    And the fencing device of the active node is 14 seconds slow
    And 500 ms after the active node is about to be fenced: the networks of the active node are restored
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 70 seconds
    And the invariant "one fault, one fencing" is violated within 240 seconds

  @control @fencing
  Scenario: A node that reconnects before a fast device acts is fenced once
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {delay: {rs-02: 40s}}
      """
    And 5000 ms after the active node is about to be fenced: the networks of the active node are restored
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 45 seconds
    And "web" relocates to the standby within 45 seconds
    And the active node rejoins within 60 seconds
    And "web" stays on the standby for 10 seconds

  @known_bad @storage
  Scenario: A page from the cache hides an aborted file system
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      form_deadline: 60s
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
      """
    And the invariant "recovery" is expected to be violated
    When the disk behind the LUN "www" fails
    And the command "touch /srv/www/new; sync; true" is run on the active node
    And 10 seconds pass
