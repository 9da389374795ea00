topology:
  services.web.domain.ordered: false
  services.web.domain.failback: false
