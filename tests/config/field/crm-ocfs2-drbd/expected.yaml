findings: []
topology:
  services.base.active: all
  storage.drbd.0.filesystem: ocfs2
  storage.drbd.0.dual_primary: true
