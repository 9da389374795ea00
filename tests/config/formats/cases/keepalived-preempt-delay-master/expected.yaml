topology:
  stack.preempt_delay: 0.0
