Feature: Forgotten changes and values that are too small
  These clusters were healthy when they were built and were changed later. A change that must come after the cluster is
  ready waits for a harmless property change, so it does not depend on the host's speed.

  @known_bad
  Scenario: Without failure-timeout a service that failed on each node stays down
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {migration_threshold: 1, resource_defaults: {}}
      """
    And the invariant "failover budget" is expected to be violated
    When the process of "web" is killed
    Then "web" relocates to the standby within 30 seconds
    When the process of "web" is killed
    Then the invariant "failover budget" is violated within 60 seconds

  @control
  Scenario: With failure-timeout a service that failed on each node recovers
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {migration_threshold: 1}
      services: {web: {failover_budget: 60s}}
      """
    When the process of "web" is killed
    Then "web" relocates to the standby within 40 seconds
    When the process of "web" is killed
    Then "web" answers within 60 seconds

  @known_bad @storage
  Scenario: Without failure-timeout a short disk outage stops the service permanently
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {resource_defaults: {}}
      """
    And the invariant "failover budget" is expected to be violated
    When the iscsi packets on the storage network are dropped
    And 8 seconds pass
    And all faults are healed
    Then the invariant "failover budget" is violated within 120 seconds, counted from "all faults are healed"

  # If the start fails on both nodes, the service is down for the failure-timeout. So that must be below the budget.
  @control @storage
  Scenario: With failure-timeout the service recovers from a short disk outage
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {resource_defaults: {failure-timeout: 15s}}
      """
    When the iscsi packets on the storage network are dropped
    And 8 seconds pass
    And all faults are healed
    Then "web" answers within 100 seconds, counted from "all faults are healed"

  @known_bad @fencing
  Scenario: A service that was left unmanaged does not fail over
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-02:
          rc_local:
            - >-
              (until crm_attribute -Gqn cluster-recheck-interval | grep -qx 73s; do sleep 1; done;
              crm_resource -r web --meta -p is-managed -v false) >/dev/null 2>&1 &
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    And 10 seconds pass
    And the power of the active node is cut
    Then the invariant "failover budget" is violated within 60 seconds, counted from "the power"

  @control @fencing
  Scenario: A service that is managed again fails over
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-02:
          rc_local:
            - >-
              (until crm_attribute -Gqn cluster-recheck-interval | grep -qx 73s; do sleep 1; done;
              crm_resource -r web --meta -p is-managed -v false;
              crm_resource -r web --meta -d is-managed) >/dev/null 2>&1 &
      """
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    And 15 seconds pass
    And the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds, counted from "the power"

  @known_bad @fencing
  Scenario: Maintenance mode that was left on prevents a failover
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-02:
          rc_local:
            - >-
              (until crm_attribute -Gqn cluster-recheck-interval | grep -qx 73s; do sleep 1; done;
              crm_attribute -n maintenance-mode -v true) >/dev/null 2>&1 &
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    And 10 seconds pass
    And the power of the active node is cut
    Then the invariant "failover budget" is violated within 60 seconds, counted from "the power"

  @control @fencing
  Scenario: The service fails over after maintenance mode is switched off
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-02:
          rc_local:
            - >-
              (until crm_attribute -Gqn cluster-recheck-interval | grep -qx 73s; do sleep 1; done;
              crm_attribute -n maintenance-mode -v true;
              crm_attribute -n maintenance-mode -D) >/dev/null 2>&1 &
      """
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    And 15 seconds pass
    And the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds, counted from "the power"

  @known_bad @fencing
  Scenario: A shortened token timeout turns a short pause into fencing
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 5s}
      nodes:
        rs-01: &shorter
          rc_local:
            - >-
              (until crm_resource -Q -r web -W; do sleep 1; done;
              sed -i 's/^\( *token:\).*/\1 500/' /etc/corosync/corosync.conf; sleep 2;
              corosync-cfgtool -R) >/dev/null 2>&1 &
        rs-02: *shorter
      """
    And the invariant "fenced only for cause" is expected to be violated
    When 8 seconds pass
    And the standby hangs for 3 seconds
    Then the invariant "fenced only for cause" is violated within 30 seconds

  @control
  Scenario: A short pause is tolerated after a reload with the same token timeout
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 5s}
      nodes:
        rs-01: {rc_local: ["(until crm_resource -Q -r web -W; do sleep 1; done; corosync-cfgtool -R) >/dev/null 2>&1 &"]}
      """
    When 8 seconds pass
    And the standby hangs for 3 seconds
    Then nobody is fenced for 12 seconds

  @known_bad
  Scenario: A track script with too small a weight does not move the VIP
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {adverts_on: heartbeat, track_scripts: {clients: {script: "/usr/bin/ping -c 1 -W 1 192.168.70.9", interval: 1s, fall: 2, weight: -5}}}
      """
    And the invariant "failover budget" is expected to be violated
    When the active node receives at most 16 kbit/s on the service network
    Then the invariant "failover budget" is violated within 40 seconds

  # A monitor's first result and its failure have the same call id, so the scheduler orders them by the node's clock
  # (last-rc-change, in pe__is_newer_op of lib/pengine). After the clock is set back, "running" still looks more recent.
  @known_bad
  Scenario: A failed service is not recovered if the clock was set back after its start
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {resource_defaults: {}}
      """
    And the invariant "failover budget" is expected to be violated
    When the clock of the standby jumps forward by 300 seconds
    And "web" is moved to the standby
    Then "web" relocates to the standby within 60 seconds
    # Each monitor must have succeeded before the clock is set back.
    When 15 seconds pass
    And the fault "clock-step" is healed
    And the process of "web" is killed
    Then the invariant "failover budget" is violated within 60 seconds, counted from "is killed"

  @control
  Scenario: A failed service is recovered if the clock was set back before its start
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {resource_defaults: {}}
      """
    When the clock of the standby jumps forward by 300 seconds
    And the fault "clock-step" is healed
    And "web" is moved to the standby
    And 5 seconds pass
    And the process of "web" is killed
    Then "web" answers within 30 seconds, counted from "is killed"
