Feature: Patroni with etcd
  The primary holds a key in etcd. A replica is promoted when that key has expired.

  @tour
  Scenario: Patroni promotes a replica when the primary loses its power
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the power of the primary is cut
    Then a replica is promoted within 45 seconds
    And no acknowledged record of "pgsql" is lost
    When the primary is switched on
    Then the primary follows as a replica within 60 seconds
    And there were never two primaries
    And the history was linearizable

  Scenario: A switchover under Patroni loses nothing
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      # In synchronous mode, Patroni switches over only to the synchronous standby.
      stack: {synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1}}}
      """
    When a switchover of "pgsql" to the replica is requested
    Then the replica is promoted within 30 seconds
    And the primary follows as a replica within 45 seconds
    And the RPO of "pgsql" was at most 0 seconds

  @known_bad
  Scenario: Without a watchdog, a hung Patroni leaves two primaries
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "off"}
      mistakes: [no-watchdog]
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, linearizable: false}}}}
      """
    And the invariant "single primary" is expected to be violated
    And the invariant "monotonic reads" may also be violated
    When the daemon "patroni" hangs on the primary
    Then the invariant "single primary" is violated within 45 seconds

  @control
  Scenario: The watchdog resets a primary whose Patroni hangs
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      # If the node was also the leader of etcd, the next leader renews the lease. The node must be down for longer.
      boot_time: 40s
      stack: {synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1, rpo: 5s, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}}}
      """
    When the daemon "patroni" hangs on the primary
    Then a replica is promoted within 55 seconds
    And there were never two primaries

  Scenario: Without failsafe mode, the loss of etcd demotes the primary
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When etcd is lost
    Then "pgsql" stops answering within 20 seconds
    And "pgsql" does not answer for 10 seconds
    When etcd is back
    Then "pgsql" answers within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @control
  Scenario: In failsafe mode, the primary survives the loss of etcd
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {failsafe_mode: true}
      """
    When etcd is lost
    Then "pgsql" stays on the primary for 40 seconds
    And the outage of "pgsql" was at most 0 seconds
    And 20 more records are acknowledged by "pgsql" within 10 seconds

  Scenario: A paused Patroni promotes no replica
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When Patroni is paused
    And the power of the primary is cut
    Then "pgsql" does not answer for 30 seconds
    When Patroni is resumed
    Then a replica is promoted within 45 seconds, counted from "is resumed"

  Scenario: Patroni recovers a PostgreSQL that was stopped behind its back
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the process of "pgsql" is stopped behind the cluster's back
    Then the cluster has recovered within 120 seconds
