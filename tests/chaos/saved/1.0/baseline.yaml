# The findings of the nightly campaign that you have examined and accepted. Commit this file.
# The campaign prints the command that adds an entry:
#   fenceline chaos accept FINDING --reason 'why it is acceptable' [--until YYYY-MM-DD]
# See reference/chaos-files.md in Fenceline's documentation.

- reason: The directors share a power supply.
  topologies:
  - haproxy-keepalived
  causes:
  - process-exhaustion node=standby + service-hang node=active service=web
  violations:
    failover budget:
    - kind: never-returned
      service: web
      after_safety_violation: false
