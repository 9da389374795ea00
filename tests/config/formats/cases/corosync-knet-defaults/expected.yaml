topology:
  stack.token: 3.0
