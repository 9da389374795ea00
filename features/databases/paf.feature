Feature: PostgreSQL streaming replication under Pacemaker
  PAF promotes the replica that has received the most. With synchronous replication, that one has every commit.

  @fencing
  Scenario: A replica is promoted when the primary loses its power
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the power of the primary is cut
    Then a replica is promoted within 60 seconds
    And no acknowledged record of "pgsql" is lost
    When the primary is switched on
    Then the primary follows as a replica within 60 seconds
    And there were never two primaries
    And the history was linearizable

  Scenario: A switchover under PAF loses nothing
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When a switchover of "pgsql" to the replica is requested
    Then the replica is promoted within 60 seconds
    And the primary follows as a replica within 45 seconds
    And the RPO of "pgsql" was at most 0 seconds
    And there were never two primaries

  @control
  Scenario: PAF promotes the replica that does not lag
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the replication of "pgsql" to the replica lags
    And 2 seconds pass
    And the power of the primary is cut
    And the replication of "pgsql" to the replica resumes
    Then the second replica is promoted within 60 seconds
    And no acknowledged record of "pgsql" is lost
    And no read was stale
    And no client read backwards in time

  @known_bad
  Scenario: Asynchronous replication loses acknowledged commits
    Given the topology "pgsql-paf" is up and "pgsql" is answering, with
      """
      services:
        pgsql:
          group:
            - {kind: resource, daemon: postgresql-paf, files: {/etc/fenceline/replication.conf: ""}}
            - {kind: vip, address: 192.168.101.150}
      """
    And the invariant "durability" is expected to be violated
    And the invariant "no stale reads" may also be violated
    And the invariant "monotonic reads" may also be violated
    And the invariant "linearizability" may also be violated
    When the replication of "pgsql" to the replica lags
    And the replication of "pgsql" to the second replica lags
    And 3 seconds pass
    And the power of the primary is cut
    And the replication of "pgsql" to the replica resumes
    And the replication of "pgsql" to the second replica resumes
    Then a replica is promoted within 60 seconds
    And acknowledged records of "pgsql" are lost

  @control
  Scenario: Asynchronous replication stays within the RPO that the topology states
    Given the topology "pgsql-paf" is up and "pgsql" is answering, with
      """
      services:
        pgsql:
          group:
            - {kind: resource, daemon: postgresql-paf, files: {/etc/fenceline/replication.conf: ""}}
            - {kind: vip, address: 192.168.101.150}
          guarantees: {rpo: 5s, write_quorum: 1, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}
      """
    When the replication of "pgsql" to the replica lags
    And the replication of "pgsql" to the second replica lags
    And 3 seconds pass
    And the power of the primary is cut
    And the replication of "pgsql" to the replica resumes
    And the replication of "pgsql" to the second replica resumes
    Then a replica is promoted within 60 seconds
    And the RPO of "pgsql" was at most 5 seconds

  @known_bad
  Scenario: A lagging replica returns stale reads
    Given the topology "pgsql-paf" is up and "pgsql" is answering, with
      """
      services: {pgsql: {guarantees: {node_reads: {max_staleness: 2s, linearizable: true}}}}
      """
    And the invariant "no stale reads" is expected to be violated
    And the invariant "linearizability" is expected to be violated
    When the replication of "pgsql" to the replica lags
    Then the invariant "no stale reads" is violated within 10 seconds

  # PAF compares only the replicas that run. The other replica has the commits, but it is in standby.
  @known_bad
  Scenario: A lagging replica is promoted if it is the only candidate
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    And the invariant "durability" is expected to be violated
    And the invariant "no stale reads" may also be violated
    And the invariant "monotonic reads" may also be violated
    And the invariant "linearizability" may also be violated
    When the replication of "pgsql" to the replica lags
    And 3 seconds pass
    And the second replica is put into standby
    And 2 seconds pass
    And the power of the primary is cut
    And the replication of "pgsql" to the replica resumes
    And the primary is switched on
    Then the replica is promoted within 60 seconds
    And acknowledged records of "pgsql" are lost
    # Until then, the reboot would leave the new primary without quorum.
    And the primary rejoins within 60 seconds, counted from "is switched on"
    When the second replica is rebooted

  # This stands for a postgresql.service that was left enabled.
  @known_bad
  Scenario: An old primary that starts at boot returns as a second primary
    Given the topology "pgsql-paf" is up and "pgsql" is answering, with
      """
      boot_time: 10s
      services:
        pgsql:
          group:
            - kind: resource
              daemon: postgresql-paf
              files:
                /etc/fenceline/replication.conf: ""
                /etc/fenceline/rejoin: |
                  cd @mountpoint@ && [ -e data/postmaster.opts ] || exit 0
                  setsid /usr/local/pgsql/bin/pg_ctl start -D data -l /dev/null && sleep 600
            - {kind: vip, address: 192.168.101.150}
          guarantees: {rpo: 5s, write_quorum: 1, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}
      """
    And the invariant "single primary" is expected to be violated
    When the power of the primary is cut
    Then a replica is promoted within 60 seconds
    When the primary is switched on
    Then the invariant "single primary" is violated within 75 seconds
    When the power of the primary is cut

  Scenario: An old primary that returns just as the new one fails is not promoted
    Given the topology "pgsql-paf" is up and "pgsql" is answering, with
      """
      fencing: {action: "off"}
      stack: {quorum: {wait_for_all: false}}
      """
    And an outage of "pgsql" is expected: two of three nodes are off
    When the primary is shut down
    Then a replica is promoted within 60 seconds
    And 50 more records are acknowledged by "pgsql" within 80 seconds
    When the power of the node that serves now is cut
    And the primary is switched on
    Then "pgsql" answers within 120 seconds
    And no acknowledged record of "pgsql" is lost

  # PostgreSQL keeps running and rejects the writes. PAF's monitor writes nothing.
  # That lasts until the next checkpoint, which crashes PostgreSQL. So the scenario starts just after one.
  @known_bad
  Scenario: No replica is promoted when the data disk of the primary is full
    Given the topology "pgsql-paf" is up and "pgsql" is answering, with
      """
      services: {pgsql: {failover_budget: 30s}}
      """
    And the invariant "failover budget" is expected to be violated
    And the command "psql -U postgres -c checkpoint" is run on the primary
    When the data disk of the primary is full
    Then the invariant "failover budget" is violated within 60 seconds

  @control
  Scenario: With a node health check, a replica is promoted when the data disk of the primary is full
    Given the topology "pgsql-paf" is up and "pgsql" is answering, with
      """
      stack: {properties: {node-health-strategy: migrate-on-red}}
      services:
        pgsql:
          group:
            # A demotion restarts PostgreSQL as a replica, which hangs on a full disk.
            - {kind: resource, daemon: postgresql-paf, extra: {operations: {demote: {timeout: 15s, on-fail: fence}}}}
            - {kind: vip, address: 192.168.101.150}
        health:
          active: all
          meta: {allow-unhealthy-nodes: true}
          group:
            - kind: resource
              agent: ocf:pacemaker:SysInfo
              monitor: 5s
              parameters: {disks: /srv/pgsql, min_disk_free: 8M, disk_unit: M, delay: 1s}
      """
    And the command "psql -U postgres -c checkpoint" is run on the primary
    When the data disk of the primary is full
    Then a replica is promoted within 60 seconds
    And no acknowledged record of "pgsql" is lost
    # The node copies the new primary's data at boot, which needs room.
    When all faults are healed
    And the primary is reset

  Scenario: A slow start does not disturb a primary that is already running
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the start of "pgsql" begins to take 30 seconds longer on the primary
    Then "pgsql" stays on the primary for 12 seconds
