# Why a scenario, an episode or a check of script/release-check did not pass: {its name in results.jsonl: explanation}.
# Begin each explanation with "true finding:", "false alarm:", "harness error:" or "scenario error:".
features/databases/sentinel.feature::test_a_master_without_persistence_restarts_unnoticed_and_empties_its_replicas: >-
  scenario error: it expected a backward read, but with this seed all three keys were written again before a client at a
  node's own address read one. The master now refuses writes for 5 s, as it does with Redis's default settings.
