topology:
  stack.quorum.wait_for_all: false
  stack.quorum.policy: majority
