topology:
  stack.ipfail: false
  services.service.domain.failback: true
