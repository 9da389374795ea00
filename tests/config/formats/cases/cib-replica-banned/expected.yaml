topology:
  services.fs.domain.nodes:
  - alpha
  services.vip.domain.failback: false
