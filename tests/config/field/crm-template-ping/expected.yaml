findings: []
topology:
  services.g-web.domain.failback: false
