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
features/known_bad/leftovers.feature::test_a_failed_service_is_not_recovered_if_the_clock_was_set_back_after_its_start: >-
  harness error: a new guard against violations of an earlier round took this outage for one, because it starts at the
  last good reply, just before a healing. The guard now applies only to violations before the last When steps.
features/known_bad/leftovers.feature::test_with_failure_timeout_the_service_recovers_from_a_short_disk_outage: >-
  scenario error: the verdict was right. The start failed on both nodes, and a failure-timeout of 30 s cannot meet a budget
  of 30 s. This control now sets 15 s, and keeps its budget.
features/network/ipv6.feature::test_keepalived_keeps_an_ipv6_address_usable_after_two_masters_have_overlapped: >-
  scenario error: it expected two masters after a cut cable, but with this seed they overlapped for only 0.2 s, which is a
  normal VRRP handover. It now partitions the directors.
