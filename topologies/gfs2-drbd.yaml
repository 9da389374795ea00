# yaml-language-server: $schema=topology.schema.json
# GFS2 on dual-primary DRBD, without shared storage. Both nodes mount it and write to it.
name: gfs2-drbd
description: Two nodes; a ledger on GFS2 (DLM) on dual-primary DRBD, active on both; Pacemaker, fence_ipmilan

nodes:
  gfs-01:
    rc_local: &workarounds
      # Debian 13's dlm_stonith cannot fence, because it loads a library of Pacemaker 2 (defects.md).
      - cd /usr/lib/x86_64-linux-gnu; [ -e libstonithd.so.26 ] || ln -sf libstonithd.so.56 libstonithd.so.26
      # Debian 13's DRBD waits 91 s for a fenced peer, because it cannot read Pacemaker 3's timestamps (defects.md).
      - >-
        sed -i -e 's| in_ccm=$x ;;| in_ccm=${x/#[1-9]*/true}; in_ccm=${in_ccm/#0/false} ;;|'
        -e 's| crmd=$x ;;| crmd=${x/#[1-9]*/online}; crmd=${crmd/#0/offline} ;;|' /lib/drbd/crm-fence-peer.sh
      # Otherwise a shutdown unmounts the cluster file system while Pacemaker is still stopping its users.
      - mkdir -p /run/systemd/system/resource-agents-deps.target.d
      - printf '[Unit]\nAfter=remote-fs.target\n' >/run/systemd/system/resource-agents-deps.target.d/remote-fs.conf
      - systemctl daemon-reload
      - systemctl start remote-fs.target
  gfs-02: {rc_local: *workarounds}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.87.1.0/24}
  service:    {role: service,    subnet: 192.168.87.0/24}
  storage:    {role: storage,    subnet: 10.87.3.0/24}
  management: {role: management, subnet: 10.87.4.0/24}

storage:
  drbd:
    # Like GFS2, a primary that loses its peer waits until the peer is fenced.
    - {name: shared, size: 128M, filesystem: gfs2, protocol: C, dual_primary: true, fencing: resource-and-stonith,
       timeout: 2s, connect_int: 3s, ping_int: 3s, resync_rate: 20M}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  quorum: {policy: two_node, without_quorum: freeze}
  # The default of 30 s is for nodes that start one by one. A node that resumes from a pause fences its peer after this
  # time, so its own delayed fencing must be over by then.
  dlm: {post_join_delay: 8s}
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 20s}

fencing:
  method: ipmi
  power_wait: 0s
  action: reboot
  delay: {gfs-01: 4s}

services:
  farm:
    group:
      - {kind: filesystem, drbd: shared, mountpoint: /srv/shared, monitor_depth: 0}
      # Without the deep monitor, a ledger that hangs counts as healthy.
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger", deep_monitor: 5s}
    active: all
    failover_budget: 30s
