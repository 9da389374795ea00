notes:
- 'the machine quorum-host, keeping tie_breaker highest, timeout 30000, sync_timeout 60000'
- 'net: keep_active_partition_tie_breaker: on'
- 'heuristics: mode: on'
- 'heuristics: exec_ping'
topology:
  stack.quorum.policy: qdevice
  stack.quorum.tie_breaker: highest
  stack.quorum.device_timeout: 30.0
  stack.quorum.sync_timeout: 60.0
