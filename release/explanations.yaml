# Why a scenario, an episode or a check of script/release-check did not pass: {its name in results.jsonl: explanation}.
# Begin each explanation with "true finding:", "false alarm:", "harness error:" or "scenario error:".
features/databases/sentinel.feature::test_a_master_without_persistence_restarts_unnoticed_and_empties_its_replicas: >-
  scenario error: it expected a backward read, but with this seed all three keys were written again before a client at a
  node's own address read one. The master now refuses writes for 5 s, as it does with Redis's default settings.
features/faults/exemptions.feature::test_the_membership_keeps_changing_while_heartbeats_are_lost: >-
  true finding: the fenced node rejoined, lost its peer 2.5 s later, and mounted the disk without fencing it. This is
  Pacemaker's takeover without fencing while a node joins (see defects.md). The scenario meets it with some seeds.
features/faults/hardware.feature::test_no_record_is_lost_when_a_power_cut_leaves_the_primary_s_cache_half_written: >-
  harness error: the power was cut at an instant when no cache held a write. The fault now waits for one.
