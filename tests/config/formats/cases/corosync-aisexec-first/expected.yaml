topology:
  stack.token: 5.0
