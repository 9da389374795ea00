topology:
  stack.quorum.policy: qdevice
  services.a.domain.nodes:
  - beta
  - alpha
  services.b.domain.nodes:
  - alpha
  services.b.after: []
