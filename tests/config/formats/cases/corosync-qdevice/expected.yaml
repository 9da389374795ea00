topology:
  stack.quorum.policy: qdevice
  stack.quorum.tie_breaker: highest
  stack.quorum.device_timeout: 30.0
  stack.quorum.sync_timeout: 60.0
