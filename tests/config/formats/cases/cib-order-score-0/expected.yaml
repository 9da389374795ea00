topology:
  services.vip2.after: []
