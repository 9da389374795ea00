topologies: [kvm-ocfs2]
vary:
  kvm-ocfs2:
    nodes.host-01.rc_local: &remote-fs [[systemctl start remote-fs.target]]
    nodes.host-02.rc_local: *remote-fs
driver: virtual
time: 1h
seed: 90
