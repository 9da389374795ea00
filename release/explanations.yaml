# Why a scenario, an episode or a check of script/release-check did not pass: {its name in results.jsonl: explanation}.
# Begin each explanation with "true finding:", "false alarm:", "harness error:" or "scenario error:".
