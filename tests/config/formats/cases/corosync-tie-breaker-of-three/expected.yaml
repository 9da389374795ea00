topology:
  stack.quorum.auto_tie_breaker: null
  stack.quorum.policy: majority
