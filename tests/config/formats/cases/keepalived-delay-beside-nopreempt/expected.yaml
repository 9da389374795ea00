topology:
  services.V.domain.failback: false
  stack.preempt_delay: 0.0
