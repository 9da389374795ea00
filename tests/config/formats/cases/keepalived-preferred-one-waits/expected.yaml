topology:
  stack.preempt_delay: 60.0
  services.V.domain.nodes:
  - b
  - a
