topology:
  stack.kind: pacemaker
  stack.token: 12.0
