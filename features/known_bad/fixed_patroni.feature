Feature: Further defects of Patroni 3.0.2 that a later Debian package has fixed
  Each scenario passes if its defect is present, as in Debian 12's package. To see it fail with Patroni 4.0.7, pass
  Debian 13's patroni, python3-ydiff and python3-cdiff with --deb. The commits are those of github.com/patroni/patroni.

  # Fixed by 2892a0c6, in 4.0.6. Patroni names a new synchronous standby, which is lost before it has caught up. Neither
  # etcd nor the list of candidates has a standby then, so Patroni sees nothing to change. The mode is not strict, so
  # the primary should write alone.
  @known_bad
  Scenario: Commits wait for a synchronous standby that is gone
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "on", failsafe_mode: true}
      mistakes: [no-watchdog]
      services: {pgsql: {guarantees: {write_quorum: 1}}}
      """
    And the invariant "failover budget" is expected to be violated
    When the replication of "pgsql" to the second standby lags
    And the cluster software of the standby is stopped
    And 8 seconds pass
    And the daemon "patroni" dies again and again on the second standby
    And 60 seconds pass
    And all faults are healed
    Then "pgsql" answers within 60 seconds

  # Fixed by e860cac3, in 3.1.0. The primary releases the leader key as soon as any replica has its last checkpoint,
  # although the candidate has not. Replication is asynchronous, but a switchover should lose nothing.
  @known_bad
  Scenario: A switchover does not wait for its candidate
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {synchronous_mode: "off"}
      services:
        pgsql:
          guarantees: {rpo: 2s, write_quorum: 1, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}
      """
    And the invariant "durability" is expected to be violated
    When the replication of "pgsql" to the standby lags
    And 8000 ms after the primary logs "Demoting self": the replication of "pgsql" to the standby resumes
    And 4 seconds pass
    And a switchover of "pgsql" to the standby is requested
    And all scheduled steps have run within 30 seconds
    Then "pgsql" answers within 60 seconds

  # Fixed by 6d65aa31, in 4.0.0. Patroni drops the slot of a member when its key expires, and the primary removes the WAL
  # that the member needs. archive_timeout stands in for a load that fills WAL segments.
  @known_bad
  Scenario: A replica that was away cannot follow, because its slot was dropped
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack:
        parameters:
          {wal_keep_size: 16MB, checkpoint_timeout: 30s, archive_mode: "on", archive_command: /bin/true, archive_timeout: 12s}
      """
    And the invariant "failover budget" is expected to be violated
    When the cluster software of the second standby is stopped
    And 60 seconds pass
    And the cluster software of the second standby is started again
    And 15 seconds pass
    And the cluster software of the standby is stopped
    And 62 seconds pass
    Then no failover occurs
