topology:
  services.fs.group.0.drbd: r0
  services.fs2.group.0.drbd: r1
  storage.iscsi: null
