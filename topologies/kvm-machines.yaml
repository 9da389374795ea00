# yaml-language-server: $schema=topology.schema.json
# Virtual machines as cluster resources, with their disk images on OCFS2 (DLM, Pacemaker). If a host fails, its machines
# start on another host. A planned move is a live migration.
name: kvm-machines
description: Two hosts and a storage host; OCFS2 (DLM) on iSCSI on both, a virtual machine each; Pacemaker, fence_ipmilan

nodes:
  host-01:
    rc_local: &workarounds
      # Debian 13's dlm_stonith cannot fence, because it loads a library of Pacemaker 2 (defects.md).
      - cd /usr/lib/x86_64-linux-gnu; [ -e libstonithd.so.26 ] || ln -sf libstonithd.so.56 libstonithd.so.26
      # Otherwise a shutdown unmounts the cluster file system while Pacemaker is still stopping its users.
      - mkdir -p /run/systemd/system/resource-agents-deps.target.d
      - printf '[Unit]\nAfter=remote-fs.target\n' >/run/systemd/system/resource-agents-deps.target.d/remote-fs.conf
      - systemctl daemon-reload
      - systemctl start remote-fs.target
  host-02: {rc_local: *workarounds}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.87.1.0/24}
  service:    {role: service,    subnet: 192.168.87.0/24}
  storage:    {role: storage,    subnet: 10.87.3.0/24}
  management: {role: management, subnet: 10.87.4.0/24}

storage:
  iscsi:
    target: san-01
    noop_interval: 2s
    noop_timeout: 2s
    replacement_timeout: 5s
    login_timeout: 3s
    login_retries: 600
    luns:
      - {name: images, size: 256M, filesystem: ocfs2}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  quorum: {policy: two_node, without_quorum: freeze}
  # The default of 30 s is for nodes that start one by one. A node that resumes from a pause fences its peer after this
  # time, so its own delayed fencing must be over by then.
  dlm: {post_join_delay: 8s}
  operation_defaults: {timeout: 90s}             # also for migrations, as VirtualDomain's metadata advises
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network. dampen waits for the results of all
  # nodes, so that nothing moves for one lost ping or if the pinged host itself is down.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  action: reboot
  delay: {host-02: 4s}

services:
  images:
    active: all
    group:
      # OCFS2 has no barriers by default, so a power cut would lose the target's cached writes.
      # At depth 0, the monitor would not notice that a node has lost the disk.
      - {kind: filesystem, lun: images, mountpoint: /srv/images, monitor_depth: 10, options: barrier=1}
  guest-1:
    group:
      - {kind: vip, address: 192.168.87.201}     # the virtual machine's address
      - {kind: daemon, name: ledger, agent: "ocf:heartbeat:VirtualDomain", document_root: /srv/images, port: 8081,
         monitor: 10s, extra: &machine {meta: {allow-migrate: true},
                                        operations: {start: {timeout: 90s}, stop: {timeout: 90s}}}}
    domain: {nodes: [host-01, host-02], failback: true}
    after: [images]
    colocated_with: [images]
    failover_budget: 60s
  guest-2:
    group:
      - {kind: vip, address: 192.168.87.202}
      - {kind: daemon, name: ledger, agent: "ocf:heartbeat:VirtualDomain", document_root: /srv/images, port: 8082,
         monitor: 10s, extra: *machine}
    domain: {nodes: [host-02, host-01], failback: true}
    after: [images]
    colocated_with: [images]
    failover_budget: 60s
