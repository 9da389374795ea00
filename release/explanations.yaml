# Why a scenario, an episode or a check of script/release-check did not pass: {its name in results.jsonl: explanation}.
# Begin each explanation with "true finding:", "false alarm:", "harness error:" or "scenario error:".
features/databases/galera.feature::test_after_all_galera_nodes_have_crashed_in_turn_the_newest_one_starts_the_cluster: &serial-boots >-
  harness error: the healing switches the nodes on one after the other, and each boot takes 30 s. The first two fenced the
  third while it booted, with the action "off", and the healing kept waiting for it. Not fixed yet.
features/databases/galera.feature::test_a_galera_node_that_is_marked_safe_to_bootstrap_starts_the_cluster_although_it_is_behind: *serial-boots
features/databases/paf.feature::test_a_lagging_replica_is_promoted_if_it_is_the_only_candidate: >-
  scenario error: a replica computed for 4.9 s that the simulation leaves out, so virtual time cannot decide this run. Not fixed yet.
features/faults/composed.feature::test_the_cluster_stays_safe_when_a_node_loses_power_while_it_fences_another: >-
  scenario error: it expects two members to wait for the third, but its topology no longer sets wait_for_all. The service
  rightly came back. Not fixed yet.
features/faults/fencing.feature::test_no_takeover_happens_while_the_fence_device_rejects_the_password: >-
  scenario error: Pacemaker gave up after stonith-max-attempts, and the topology no longer shortens cluster-recheck-interval.
  The violated invariant may be a false alarm too, because the exemption "fencing given up" did not apply. Not fixed yet.
features/faults/fencing.feature::test_a_fence_race_without_delays_is_safe: >-
  true finding: with a BMC that needs a second, each node switched the other off. Only one was switched on again, and it
  waited for its peer because of wait_for_all. The scenario expects a survivor. Not fixed yet.
