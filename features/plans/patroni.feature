Feature: Patroni's acceptance tests
  Cases of https://github.com/patroni/patroni/tree/master/features, in our own words. Each tag names a file there, and the
  number of a scenario in it. The originals read Patroni's keys and API; these check what the cluster then does.

  @req(patroni:basic_replication/1)
  Scenario: Both replicas follow the primary
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    Then the replica follows as a replica within 30 seconds
    And the second replica follows as a replica within 30 seconds

  @req(patroni:basic_replication/2)
  Scenario: The other replica replaces a synchronous standby that is restarted
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the cluster software of the synchronous standby is stopped
    Then the replica is a synchronous standby within 30 seconds
    When the cluster software of the synchronous standby is started again
    Then the synchronous standby follows as a replica within 60 seconds

  @req(patroni:basic_replication/3)
  Scenario: A synchronous standby that falls behind is replaced
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When Patroni's setting "maximum_lag_on_syncnode" is changed to "1"
    And the replication of "pgsql" to the synchronous standby lags
    Then the replica is a synchronous standby within 90 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:basic_replication/4)
  Scenario: Commits wait for two standbys, and then for one again
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When Patroni's setting "synchronous_node_count" is changed to "2"
    Then the number of synchronous standbys is 2 within 30 seconds
    When Patroni's setting "synchronous_node_count" is changed back
    Then the number of synchronous standbys is 1 within 30 seconds

  @req(patroni:basic_replication/5) @req(patroni:basic_replication/6)
  Scenario: The synchronous standby takes over, and the former primary follows it
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the power of the primary is cut
    Then the synchronous standby is promoted within 45 seconds
    When the primary is switched on
    Then the primary follows as a replica within 90 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:basic_replication/8)
  Scenario: In strict mode, a new primary without a standby acknowledges nothing
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {tags: {db-03: {nosync: true}}}
      """
    And an outage of "pgsql" is expected: no member may become the synchronous standby
    When the power of the primary is cut
    Then "pgsql" runs on the synchronous standby within 45 seconds
    And the number of synchronous standbys is 0 within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:cascading_replication/1)
  Scenario: A replica streams from another replica
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {tags: {db-03: {replicatefrom: db-02, nofailover: true}, db-02: {nofailover: true}}, synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    Then node db-03 follows as a replica within 30 seconds
    And the log of node db-02 does not contain "could not start WAL streaming"
    And the cluster is healthy

  @req(patroni:recovery/1)
  Scenario: A primary that has crashed is started again
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the process of "pgsql" is killed on the primary
    Then "pgsql" is restarted in place on the primary within 45 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:recovery/2)
  Scenario: Without time to start again, a primary that has crashed is replaced
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When Patroni's setting "primary_start_timeout" is changed to "0"
    And the process of "pgsql" is killed on the primary
    Then the synchronous standby is promoted within 45 seconds

  @req(patroni:patroni_api/6)
  Scenario: A switchover works while Patroni is paused
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When Patroni is paused
    And a switchover of "pgsql" to the synchronous standby is requested
    Then the synchronous standby is promoted within 45 seconds

  @req(patroni:recovery/3)
  Scenario: A primary that has crashed and cannot start is replaced
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the data disk of "pgsql" vanishes on the primary
    Then a replica is promoted within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:dcs_failsafe_mode/10)
  Scenario: In failsafe mode, three members go on without etcd
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {failsafe_mode: true}
      """
    When etcd is lost
    Then "pgsql" stays on the primary for 30 seconds
    And the replica follows as a replica within 60 seconds

  @req(patroni:dcs_failsafe_mode/6)
  Scenario: Without etcd, the primary steps down when it loses a replica
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {failsafe_mode: true}
      """
    And an outage of "pgsql" is expected: the replica might have been promoted
    When etcd is lost
    And the power of the replica is cut
    Then "pgsql" stops answering within 45 seconds

  @req(patroni:dcs_failsafe_mode/7)
  Scenario: When etcd is back, a known replica replaces a lost primary
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {failsafe_mode: true}
      """
    When etcd is lost
    And the power of the primary is cut
    And etcd is back
    Then the synchronous standby is promoted within 75 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:frozen_patroni/1) @req(patroni:frozen_patroni/6) @req(patroni:frozen_patroni/7)
  Scenario: The watchdog is fed, and resets a primary whose Patroni hangs
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      boot_time: 40s
      stack: {synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    Then the replica follows as a replica within 30 seconds
    And the primary is not fenced for 25 seconds
    When the daemon "patroni" hangs on the primary
    Then the primary is fenced within 20 seconds
    And a replica is promoted within 55 seconds

  @req(patroni:frozen_patroni/2)
  Scenario: The watchdog's timeout follows the ttl
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      boot_time: 40s
      stack: {synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    When Patroni's setting "ttl" is changed to "30"
    Then the cluster is healthy
    When the daemon "patroni" hangs on the primary
    Then the primary is not fenced for 18 seconds
    And the primary is fenced within 30 seconds

  @req(patroni:frozen_patroni/3)
  Scenario: A pause closes the watchdog
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      boot_time: 40s
      stack: {synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    And an outage of "pgsql" is expected: the VIP needs an answer from Patroni, and nothing replaces a paused primary
    When Patroni is paused
    And 10 seconds pass
    And the daemon "patroni" hangs on the primary
    Then the primary is not fenced for 40 seconds

  @req(patroni:frozen_patroni/4)
  Scenario: The end of a pause opens the watchdog again
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      boot_time: 40s
      stack: {synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    When Patroni is paused
    And 10 seconds pass
    And Patroni is resumed
    And 10 seconds pass
    And the daemon "patroni" hangs on the primary
    Then the primary is fenced within 20 seconds, counted from "hangs"

  @req(patroni:frozen_patroni/5)
  Scenario: A clean stop closes the watchdog
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the cluster software of the primary is stopped
    Then the primary is not fenced for 40 seconds

  @req(patroni:priority_failover/1)
  Scenario: A member with the priority 0 is never promoted
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {synchronous_mode: "off", tags: {db-02: {failover_priority: 0}, db-03: {failover_priority: 0}}}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    And an outage of "pgsql" is expected: no replica may be promoted
    When the power of node db-01 is cut
    Then "pgsql" does not answer for 50 seconds
    When node db-01 is switched on
    Then "pgsql" runs on node db-01 within 120 seconds

  @req(patroni:priority_failover/2)
  Scenario: The replica with the higher priority is promoted
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {synchronous_mode: "off", tags: {db-01: {failover_priority: 3}, db-02: {failover_priority: 1}, db-03: {failover_priority: 2}}}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    And "pgsql" runs on node db-01
    When the cluster software of node db-01 is stopped
    Then node db-03 is promoted within 45 seconds

  @req(patroni:priority_failover/3)
  Scenario: nofailover overrides a priority
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {synchronous_mode: "off", tags: {db-01: {}, db-02: {failover_priority: 1}, db-03: {failover_priority: 2, nofailover: true}}}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    When the cluster software of the primary is stopped
    Then a replica is promoted within 45 seconds
    And the log of node db-03 does not contain "promoted self to leader"
    And node db-03 follows as a replica within 60 seconds

  @req(patroni:quorum_commit/1)
  Scenario: With quorum commit, a primary that is left alone is the primary again after a restart
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {quorum_commit: true}
      """
    And an outage of "pgsql" is expected: commits wait for a replica
    When the replication of "pgsql" to the replica lags
    And the replication of "pgsql" to the second replica lags
    And the process of "pgsql" is killed on the primary
    And all faults are healed
    Then "pgsql" runs on the primary within 90 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:quorum_commit/2)
  Scenario: With quorum commit, a failover loses nothing
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {quorum_commit: true}
      """
    When the power of the primary is cut
    Then a replica is promoted within 45 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:quorum_commit/3)
  Scenario: A quorum of two makes commits wait for both replicas
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {quorum_commit: true}
      """
    Then the number of synchronous standbys is 2
    When Patroni's setting "synchronous_node_count" is changed to "2"
    And the power of the primary is cut
    Then "pgsql" answers within 90 seconds
    And no acknowledged record of "pgsql" is lost

  @req(patroni:quorum_commit/4)
  Scenario: The cluster changes from quorum commit to one standby and back
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {quorum_commit: true}
      """
    When Patroni's setting "synchronous_mode" is changed to "true"
    Then the number of synchronous standbys is 1 within 30 seconds
    When Patroni's setting "synchronous_mode" is changed back
    Then the number of synchronous standbys is 2 within 30 seconds
    And "pgsql" was not interrupted

  @req(patroni:quorum_commit/6)
  Scenario: A member with nosync is not in the quorum
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      guest: {release: trixie}
      stack: {quorum_commit: true, tags: {db-03: {nosync: true, nofailover: true}}}
      """
    Then the number of synchronous standbys is 1
    And node db-03 follows as a replica within 30 seconds
