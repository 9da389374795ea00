Feature: Operations that a cluster does not survive
  Each scenario has a fault from the published test plans, and a cluster that lacks what it would need for that.

  @known_bad
  Scenario: The workers of a killed nginx keep its port while it starts elsewhere
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "one instance" is expected to be violated
    And the invariant "fence before takeover" may also be violated
    And the invariant "recovery" may also be violated
    When the process named "nginx: master" is killed on the active node
    Then the invariant "one instance" is violated within 30 seconds

  @known_bad
  Scenario: A monitor that does not write misses a frozen file system
    Given the topology "ledger-iscsi" is up and "ledger" is answering, with
      """
      services:
        ledger:
          failover_budget: 20s
          group:
            - {kind: filesystem, lun: data, mountpoint: /srv/ledger}
            - {kind: vip, address: 192.168.97.244}
            - {kind: daemon, name: ledger}
      """
    And the invariant "failover budget" is expected to be violated
    When the file system of "ledger" is frozen on the active node
    Then the invariant "failover budget" is violated within 30 seconds
    When the file system of "ledger" is thawed on the active node

  @known_bad
  Scenario: A rare monitor is late to notice a stop behind the cluster's back
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx, monitor: 60s}
      """
    And the invariant "failover budget" is expected to be violated
    When the process of "web" is stopped behind the cluster's back
    Then the invariant "failover budget" is violated within 40 seconds

  @known_bad @fencing
  Scenario: A fencing by hand is confirmed, and the node keeps running
    Given the topology "web-iscsi" is up and "web" is answering
    And the fencing device of the standby answers "off" without cutting power
    And the invariant "lost member is fenced" is expected to be violated
    And the invariant "fence before takeover" may also be violated
    And the invariant "membership settles" may also be violated
    And the invariant "recovery" may also be violated
    When the operator fences the standby
    Then the invariant "lost member is fenced" is violated within 90 seconds

  @known_bad
  Scenario: A standby that stayed out after its reboot cannot take over
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "failover budget" is expected to be violated
    When the cluster software of the standby is disabled at boot
    And the standby is rebooted
    And 60 seconds pass
    And the power of the active node is cut
    Then the invariant "failover budget" is violated within 45 seconds, counted from "is cut"

  @known_bad @quorum
  Scenario: Without its quorum device, both nodes of a split reset themselves
    Given the topology "web-iscsi-qdevice" is up and "web" is answering, with
      """
      fencing: {method: sbd, sbd: {watchdog_timeout: 6s}}
      """
    And the invariant "one fault, one fencing" is expected to be violated
    And the invariant "failover budget" may also be violated
    When the cluster's quorum device is removed
    And the heartbeat network of the active node is cut
    Then the invariant "one fault, one fencing" is violated within 30 seconds, counted from "is cut"
    When the heartbeat network of the active node is restored

  @known_bad @quorum
  Scenario: The two members that remain of three both reset themselves in a split
    Given the topology "web-iscsi-3" is up and "webservice" is answering, with
      """
      fencing: {method: sbd, sbd: {watchdog_timeout: 6s}}
      """
    And the invariant "one fault, one fencing" is expected to be violated
    And the invariant "failover budget" may also be violated
    When the second standby is removed from the cluster
    And the heartbeat network of the active node is cut
    Then the invariant "one fault, one fencing" is violated within 30 seconds, counted from "is cut"
    When the heartbeat network of the active node is restored

  @known_bad
  Scenario: Patroni loses writes once its synchronous mode is switched off
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    And the invariant "durability" is expected to be violated
    And the invariant "no stale reads" may also be violated
    And the invariant "monotonic reads" may also be violated
    And the invariant "linearizability" may also be violated
    When Patroni's setting "synchronous_mode" is changed to "false"
    And the replication of "pgsql" to the replica lags
    And the replication of "pgsql" to the second replica lags
    And 2 seconds pass
    And the power of the primary is cut
    And the replication of "pgsql" to the replica resumes
    And the replication of "pgsql" to the second replica resumes
    Then a replica is promoted within 60 seconds
