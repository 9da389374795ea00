Feature: Redis Sentinel
  A majority of the Sentinels promotes a replica. Replication is asynchronous, so a failover may lose some writes.

  @tour
  Scenario: Sentinel promotes a replica when the master loses its power
    Given the topology "redis-sentinel" is up and "redis" is answering
    When the power of the primary is cut
    Then a replica is promoted within 30 seconds
    And the RPO of "redis" was at most 1 second
    When the primary is switched on
    Then the primary follows as a replica within 75 seconds

  Scenario: A switchover under Sentinel promotes the chosen replica
    Given the topology "redis-sentinel" is up and "redis" is answering
    When a switchover of "redis" to the second replica is requested
    Then the second replica is promoted within 30 seconds
    And the primary follows as a replica within 45 seconds

  Scenario: Sentinel promotes a replica when the master is stopped behind its back
    Given the topology "redis-sentinel" is up and "redis" is answering
    When the process of "redis" is stopped behind the cluster's back
    Then a replica is promoted within 30 seconds
    When all faults are healed
    Then the primary follows as a replica within 45 seconds

  # systemd restarts the master long before down-after-milliseconds has passed. With Redis's default delay before a full
  # synchronisation, it then refuses writes for 5 s. Without that, writes can refill the keys before anyone reads them.
  @known_bad
  Scenario: A master without persistence restarts unnoticed and empties its replicas
    Given the topology "redis-sentinel" is up and "redis" is answering, with
      """
      stack: {persistence: "off", redis: {repl-diskless-sync-delay: 5}}
      mistakes: [no-persistence]
      services: {redis: {guarantees: {node_reads: {monotonic: true}}}}
      """
    And the invariant "durability" is expected to be violated
    And the invariant "monotonic reads" is expected to be violated
    When the process of "redis" is killed
    Then 20 more records are acknowledged by "redis" within 20 seconds
    And acknowledged records of "redis" are lost

  @control
  Scenario: A master with an append-only file restarts without a loss
    Given the topology "redis-sentinel" is up and "redis" is answering, with
      """
      services: {redis: {guarantees: {node_reads: {monotonic: true}}}}
      """
    When the process of "redis" is killed
    Then 20 more records are acknowledged by "redis" within 20 seconds
    And the RPO of "redis" was at most 0 seconds
    And no client read backwards in time
