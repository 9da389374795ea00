topology:
  services.fs.group.0.drbd: r0
