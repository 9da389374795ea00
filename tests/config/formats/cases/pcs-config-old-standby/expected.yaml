topology:
  stack.quorum.policy: majority
