topology:
  services.W.domain.failback: false
