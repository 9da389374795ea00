# yaml-language-server: $schema=topology.schema.json
# Containers as cluster resources, with their root directories on OCFS2 (DLM, Pacemaker). If a host fails, its
# containers start on another host. Unlike kvm-machines, this needs no nested virtualisation.
name: kvm-ocfs2
description: Two hosts and a storage host; OCFS2 (DLM) on iSCSI on both, a container each; Pacemaker, fence_ipmilan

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
  heartbeat:  {role: heartbeat,  subnet: 10.86.1.0/24}
  service:    {role: service,    subnet: 192.168.86.0/24}
  storage:    {role: storage,    subnet: 10.86.3.0/24}
  management: {role: management, subnet: 10.86.4.0/24}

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
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.86.201, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:container", document_root: /srv/images/guest-1, port: 8081}
    domain: {nodes: [host-01, host-02], failback: true}
    after: [images]
    colocated_with: [images]
    failover_budget: 45s
  guest-2:
    group:
      - {kind: vip, address: 192.168.86.202, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:container", document_root: /srv/images/guest-2, port: 8082}
    domain: {nodes: [host-02, host-01], failback: true}
    after: [images]
    colocated_with: [images]
    failover_budget: 45s
