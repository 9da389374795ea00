topology:
  stack.quorum.policy: qdevice
  stack.quorum.algorithm: lms
