topology:
  stack.quorum.policy: qdevice
