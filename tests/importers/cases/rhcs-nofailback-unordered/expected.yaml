topology:
  services.web.domain.nodes:
  - beta
  - alpha
  services.web.domain.restricted: false  # the domain has all nodes
  services.web.domain.failback: false
