# Why a scenario, an episode or a check of script/release-check did not pass: {its name in results.jsonl: explanation}.
# Begin each explanation with "true finding:", "false alarm:", "harness error:" or "scenario error:".
features/databases/galera.feature::test_after_all_galera_nodes_have_crashed_in_turn_the_newest_one_starts_the_cluster: &serial-boots >-
  harness error: the healing switched the nodes on one after the other, and each boot takes 30 s. The first two fenced the
  third while it booted, with the action "off", and the healing kept waiting for it.
features/databases/galera.feature::test_a_galera_node_that_is_marked_safe_to_bootstrap_starts_the_cluster_although_it_is_behind: *serial-boots
features/databases/paf.feature::test_a_lagging_replica_is_promoted_if_it_is_the_only_candidate: >-
  harness error: a node spun for more than a second when the old primary's Corosync rejoined. The simulation leaves such
  computing out, and so cannot decide this run. The nodes had 512 MiB. With 768 MiB, the scenario passes.
features/databases/paf.feature::test_a_replica_is_promoted_when_the_primary_loses_its_power: &paf-spin >-
  harness error: Corosync spun for a second at a change of membership, which the simulation leaves out. We do not know why it
  spins. With 768 MiB instead of 512 MiB, it does so less often. One episode is still undecided, and is an expected failure.
pgsql-paf 0: *paf-spin
pgsql-paf 1: *paf-spin
pgsql-paf 3: *paf-spin
features/faults/composed.feature::test_the_cluster_stays_safe_when_a_node_loses_power_while_it_fences_another: >-
  scenario error: it expected two members to wait for the third, but its topology no longer sets wait_for_all. The service
  rightly came back.
features/faults/fencing.feature::test_no_takeover_happens_while_the_fence_device_rejects_the_password: >-
  false alarm: Pacemaker gave up after ten attempts. The judge did not count them, because a BMC that rejects the login gets
  no request. The step failed rightly, because the topology no longer shortens cluster-recheck-interval.
features/faults/fencing.feature::test_a_fence_race_without_delays_is_safe: >-
  true finding: with a BMC that needs a second, each node switched the other off. Only one was switched on again, and it
  waited for its peer because of wait_for_all. The scenario expected a survivor. `known_bad/realism.feature` shows this race.
features/known_bad/cluster_fs.feature::test_a_lock_manager_that_does_not_wait_for_fencing_loses_records: &equal-delays >-
  scenario error: the seeded defect was found. But both nodes had the same fencing delay, and so switched each other off.
features/known_bad/cluster_fs.feature::test_dual_primaries_without_fencing_diverge: *equal-delays
features/known_bad/drbd.feature::test_cutting_heartbeat_and_replication_without_fencing_causes_a_split_brain: >-
  scenario error: a step waited for a steady service while two nodes answered for the VIP. The report also led with the
  violation that was still missing, and not with the step that had ended the scenario.
features/known_bad/mysql_haresources.feature::test_both_nodes_become_primary_when_heartbeat_and_replication_are_cut: >-
  scenario error: the seeded defect was found. But a step waited for a steady service while two nodes answered for the VIP.
features/known_bad/field.feature::test_fencing_by_power_cycle_works_for_a_hung_node: >-
  true finding: with method=cycle, fence_ipmilan reports success a second before a server is off, as its manual warns. The
  standby mounted the disk in that second. The scenario took the method for safe, and is now a seeded defect with a control.
features/known_bad/recovery.feature::test_a_node_that_boots_within_sbd_s_msgwait_learns_of_its_fencing_and_stops: >-
  scenario error: a server boots for longer than msgwait, so the defect needs a virtual machine.
features/known_bad/upstream_patroni.feature::test_a_new_primary_believes_a_stale_member_of_etcd: >-
  scenario error: the new primary demoted itself, which is the defect. The expected loss of writes needs a further race, which
  occurs with the seed 1 and not with this one.
features/network/bonds.feature::test_with_the_mii_monitor_a_dead_leg_resets_its_own_node_and_no_other: >-
  true finding: the reset node had elected itself DC, and stayed DC when it rejoined. SBD's Pacemaker servant then stopped
  reporting, and the watchdog reset the node again. The logs do not show why the servant stopped.
features/storage/drbd.feature::test_an_outdated_replica_is_not_promoted: >-
  scenario error: the deadline for the resynchronization left no time for a server's boot.
features/storage/cluster_fs.feature::test_the_survivor_stays_frozen_while_the_lost_node_cannot_be_fenced: >-
  false alarm: the monitor of the frozen file system timed out, which exempts the fencing of the survivor. But that fencing had
  to wait for the peer's boot, and the exemption had ended by then.
features/storage/cluster_fs.feature::test_without_a_fence_device_the_survivor_stays_frozen_until_the_lost_node_returns: >-
  scenario error: the budget left no time for a server's boot.
features/storage/hosts.feature::test_no_record_is_lost_when_the_storage_host_and_a_container_host_lose_power: >-
  true finding: a server boots for longer than iSCSI's replacement_timeout. OCFS2 had I/O errors and hung, and the services did
  not return. The scenario assumed a storage host that is back at once.
apache-iscsi 4: >-
  false alarm: a mount replayed the journal and failed on injected disk errors. No other node had the disk, but the judge took
  these writes for writes without a mount.
gfs2-drbd 4: &won-race >-
  true finding: one of two nodes resumed from a pause, and fenced its healthy peer. The nightly baseline accepts this cause.
kvm-machines 2: *won-race
gfs2-iscsi 2: >-
  true finding: one of two nodes resumed from a CPU overload, and fenced its healthy peer. The nightly baseline accepts this
  cause, but at first the diagnosis named it only after a pause.
kvm-machines 4: >-
  harness error: the records were really lost. Our hook created the virtual machine's image without syncing its link, the host
  was reset a second later, and the other host created an empty image.
the wheel on Debian 13, as root: &keyring-link >-
  harness error: no guest image could be built. Debian 13's keyring is a symbolic link, and its bubblewrap refuses to mount
  over one.
the wheel on Debian 13, as an ordinary user: *keyring-link
"the container: unprivileged": >-
  harness error: `provision` failed without real root, because it looked for a mirror after it had left the host's network.
ledger-iscsi 0: >-
  harness error: the downtime was within 4 s of the budget, and the simulation had left out as much computing. Virtual time
  cannot decide such a run.
mysql-drbd-heartbeat 0: >-
  true finding: a stale replica booted alone and was promoted, because this cluster has no resource fencing. The nightly
  baseline accepts this cause.
web-bond 4: >-
  true finding: the nginx agent left the workers of a hung nginx running, and reported success. The nightly baseline accepts
  this cause.
web-iscsi-qdevice 0: >-
  true finding: the node was shut down while Pacemaker started. SIGTERM was sent to the controller as it was forked, and had no effect. So the
  node joined the cluster and never finished its shutdown, while its iSCSI session was already closed.
nightly failures that our own configuration caused: >-
  scenario error: the tests' schedules emptied the topology's stack, so 14 of 16 were refused before they ran. Once they
  ran, one showed a true finding: in `pgsql-paf`, a primary that was cut off diverged, and was rebuilt only at boot.
tune on keepalived: >-
  harness error: we started it at idle priority on a busy host, where its run in real time stalled for seconds. `tune` said that
  it was inconclusive. It was run again on the same commit.
provisioning by script, sweep and --keep-on-failure: >-
  false alarm: a keepalived that a fault started for a second took its address back, and the judge knew no cause. Two more of
  the 18 tests failed by harness errors: `provision` without real root, and a kernel patch that Linux 7.3.11 refused.
declared services and real scripts: >-
  harness error: one of 11 tests failed. We ran it at low priority on a busy host, and the script that sets up SBD's watchdog lost
  its machine in real time.
