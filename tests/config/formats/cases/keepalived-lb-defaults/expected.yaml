topology:
  services.WEB.group.1.forwarding: nat
