topology:
  stack.token: 5.0
  stack.quorum.policy: two_node
