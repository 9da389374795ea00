Feature: Defects of Patroni 3.0.2 that upstream has fixed
  Each scenario passes if its defect is present, as in Debian 12's package. To see it fail with Patroni 4.0.7, pass
  Debian 13's patroni, python3-ydiff and python3-cdiff with --deb. The commits are those of github.com/patroni/patroni.

  # Fixed by b4afc683, in 3.0.3. Patroni waits for PostgreSQL between reading the leader key and renewing it.
  # It then finds its lease expired, and writes the key without checking who holds it.
  @known_bad
  Scenario: A primary whose PostgreSQL hung overwrites the leader key of its successor
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "on", failsafe_mode: true}
      mistakes: [no-watchdog]
      """
    And the invariant "durability" is expected to be violated
    And the invariant "moved only for cause" may also be violated
    When the process of "pgsql" hangs on the primary
    Then a replica is promoted within 50 seconds
    And 20 more records are acknowledged by "pgsql" within 70 seconds
    When 6 seconds pass
    And all faults are healed
    And 30 seconds pass
    Then "pgsql" answers within 90 seconds

  # Fixed by 01976ec1, in 3.1.0. The old primary finds no leader key, and takes it without comparing timelines.
  # The other violations come from the missing watchdog.
  @known_bad
  Scenario: A stale primary wins the leader race
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "on", failsafe_mode: true}
      mistakes: [no-watchdog]
      """
    And the invariant "durability" is expected to be violated
    And the invariant "single primary" may also be violated
    And the invariant "single VIP owner" may also be violated
    And the invariant "fence before takeover" may also be violated
    And the invariant "no stale reads" may also be violated
    And the invariant "monotonic reads" may also be violated
    And the invariant "linearizability" may also be violated
    And an outage of "pgsql" is expected: no Patroni runs for a while
    When the daemon "patroni" dies again and again on the primary
    Then a replica is promoted within 50 seconds
    And 20 more records are acknowledged by "pgsql" within 70 seconds
    When 6 seconds pass
    And the daemon "patroni" hangs on the standby
    And the daemon "patroni" hangs on the second standby
    And 25 seconds pass
    And the daemon "patroni" is left alone on the primary
    And 12 seconds pass
    And all faults are healed
    And 30 seconds pass
    Then "pgsql" answers within 90 seconds

  # Fixed by 4c1c804c and c855b0bf, in 3.1.2. Patroni drops synchronous_standby_names when it joins a running primary,
  # while etcd still names a synchronous standby. With a second replica, it might pick that one and so set them again.
  @known_bad
  Scenario: A restarted Patroni turns synchronous replication off
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "on", failsafe_mode: true}
      mistakes: [no-watchdog]
      """
    And the invariant "durability" is expected to be violated
    When the cluster software of the second standby is stopped
    And 12 seconds pass
    And the daemon "patroni" is killed on the primary
    And 12 seconds pass
    And the replication of "pgsql" to the standby lags
    And 5 seconds pass
    And the power of the primary is cut
    And the replication of "pgsql" to the standby resumes
    And the cluster software of the second standby is started again
    Then a replica is promoted within 60 seconds

  # Fixed by a74985f4, in 3.1.1. If the leader key expires in failsafe mode, the primary yields to the member that last
  # called it in that mode. A restart of etcd renews all leases, so etcd must hang. Patroni hangs while the key is deleted.
  # No correct failover here waits for a lease, hence the short budget.
  @known_bad
  Scenario: A promoted replica remembers the failsafe calls of its predecessor
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "on", failsafe_mode: true}
      mistakes: [no-watchdog]
      services: {pgsql: {failover_budget: 15s}}
      """
    And the invariant "failover budget" is expected to be violated
    When etcd is lost for 12 seconds
    And 25 seconds pass
    And the cluster software of the primary is stopped
    Then a replica is promoted within 15 seconds, counted from "is stopped"
    When the cluster software of the primary is started again
    Then the cluster has recovered within 60 seconds
    When the daemon "etcd" hangs on the primary
    And the daemon "etcd" hangs on the standby
    And the daemon "etcd" hangs on the second standby
    And 25 seconds pass
    And the daemon "patroni" hangs on the node that serves now
    And the daemon "etcd" resumes on the primary
    And the daemon "etcd" resumes on the standby
    And the daemon "etcd" resumes on the second standby
    And 1 second passes
    And all faults are healed
    And 10 seconds pass
    Then "pgsql" answers within 60 seconds

  # Fixed by 8f22fd25 and 3e632a23, in 4.0.6. The new primary reads the old leader key, and demotes itself. The old one
  # reads it too, and may take the real key through the defect that b4afc683 fixed. Only that race loses writes, as with
  # the seed 1. The kills start a new Raft term, by which the fix recognises a stale member.
  Scenario: A new primary believes a stale member of etcd
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "on", failsafe_mode: true}
      mistakes: [no-watchdog]
      """
    And the invariant "durability" may also be violated
    When the service network of the primary is cut
    And the daemon "etcd" is killed on the standby
    And the daemon "etcd" is killed on the second standby
    Then a replica is promoted within 60 seconds
    And 20 more records are acknowledged by "pgsql" within 70 seconds
    When 10 seconds pass
    And the daemon "etcd" hangs on the standby
    And the daemon "etcd" hangs on the second standby
    And the service network of the primary is restored
    And 16 seconds pass
    And all faults are healed
    Then "pgsql" answers within 60 seconds
    And the log of the second replica contains "Demoting self .immediate-nolock."

  # Fixed by 29532763, in 4.0.7. The hang holds Patroni between the two requests of a cycle, while etcd stops.
  # No invariant is violated: the hang explains the interruption, and an outage is exempt while etcd is lost.
  # So the steps expect the outage, and the scenario lacks the tag @known_bad.
  Scenario: Failsafe mode is skipped if etcd fails in the middle of a cycle
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {watchdog: "off", synchronous_mode: "on", failsafe_mode: true}
      mistakes: [no-watchdog]
      """
    When the process of "pgsql" hangs on the primary
    And 5 seconds pass
    And etcd is lost
    And the fault "service-hang" is healed
    Then "pgsql" does not answer for 30 seconds
    And the log of the primary contains "failed to update leader lock"
    When etcd is back
    Then "pgsql" answers within 60 seconds
