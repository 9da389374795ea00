features/faults/partitions.feature::test_a_bridge_partition_is_safe: >-
  A true finding: Corosync kept forming memberships, as the nightly baseline accepts. The scenario now allows that.
features/known_bad/membership.feature::test_crosswise_link_failures_keep_corosync_s_membership_from_settling: >-
  The scenario waited for minutes in which the guests computed, and then healed at the instant of the membership that
  counts. It now heals 5 s after the violation.
features/admin/reconfiguration.feature::test_with_two_disks_left_sbd_cannot_fence_when_one_fails: >-
  A true finding: the node returned during its pending fencing, and its Pacemaker exited. The scenario now repairs the
  disk before the node returns.
gfs2-drbd 0: &dlm >-
  Our topology: after a short pause, DLM's post_join_delay of 3 s let the node fence its peer while its own fencing was
  delayed. It is now 8 s.
gfs2-iscsi 0: *dlm
gfs2-drbd 4: >-
  Our configuration: when two primaries lost their replication link, none was fenced, and GFS2 froze. The handler now has
  one fenced.
mariadb-galera 4: >-
  A true finding: Corosync was killed while no other member had quorum, so nothing stopped the VIP. The baseline now
  accepts that. Its unjustified fencing was a false alarm: a fault that had waited for its machine counted as over.
mysql-drbd 4: >-
  A true finding: Corosync was killed while the peer's controller kept dying, so nothing stopped the database. The
  baseline now accepts that.
mysql-drbd-heartbeat 4: >-
  A true finding: a stale replica was promoted, as the baseline accepts. The diagnosis missed that cause, and is corrected.
pgsql-paf 1: >-
  Corosync computed for 4.2 s while it formed a membership, which the simulation does not charge. UNKNOWN is the right verdict.
services-3 2: >-
  Our healing: Pacemaker gives a daemon up after 100 deaths, and nothing started it again. The healing now does.
web-bond 4: >-
  A true finding: a node regained quorum during its watchdog fencing, and was considered fenced while it ran. It is in
  defects.md and the baseline.
web-iscsi 0: >-
  A true finding: the only running node ran out of files 5 s after a failover, and its peer then hung. The deep monitor took
  18 s to notice, and the outages add up to 36 s.
web-nfs-heartbeat 2: >-
  A false alarm: the preferred node restarted before its peer had missed it, and its failback counted as without cause.
web-iscsi-sbd 4: >-
  A true finding: a node booted while a firewall kept it from its SBD disk, so SBD and Pacemaker did not start.
pgsql-patroni-sites 2: >-
  Our fault's injection: it stopped Patroni in place of PostgreSQL, on two nodes, and nothing started it again.
ledger-stretched 4: >-
  Seven overlapping faults gave 65 s of downtime with an error bound of 16 s, against a budget of 60 s. UNKNOWN is the right
  verdict.
features/quorum/quorum.feature::test_a_minority_node_that_cannot_be_fenced_stops_its_service: &held-up >-
  A false alarm: the fence agent waited for a device that it could not reach, and fenced the node after the healing. The
  judge now takes the cause from the time of the decision.
features/sites/stretched.feature::test_with_ipmi_alone_the_survivor_cannot_fence_a_site_that_is_gone[isolated]: *held-up
features/sites/stretched.feature::test_a_slow_and_lossy_link_moves_nothing: >-
  A false alarm: by chance none of 252 pings was lost. The confirmation now sends twice as many.
features/plans/azure.feature::test_all_processes_of_the_primary_database_are_killed: >-
  The agents' notifications took 2.7 s of the host's CPU, and the simulation vouches for only 2.5 s. UNKNOWN is the right
  verdict on a host that slow.
features/storage/machines.feature::test_a_virtual_machine_migrates_live_to_the_standby_and_back[3]: >-
  The outage of 2.13 s and 1.0 s of computing that the simulation left out exceed the step's 3 s. UNKNOWN is the right verdict.
