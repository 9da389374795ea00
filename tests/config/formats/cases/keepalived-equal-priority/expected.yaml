topology:
  services.WEB.domain.failback: false
