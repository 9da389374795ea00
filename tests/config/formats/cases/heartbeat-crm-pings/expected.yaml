topology:
  stack.ping:
  - client
  stack.ipfail: true
