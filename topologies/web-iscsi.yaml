# yaml-language-server: $schema=topology.schema.json
# Two web servers on Pacemaker, with the site on an iSCSI disk.
name: web-iscsi
description: Two nodes and a storage host; ext4 on iSCSI, VIP, nginx; Pacemaker, fence_ipmilan

nodes:
  rs-01: {}
  rs-02: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.71.1.0/24}
  service:    {role: service,    subnet: 192.168.98.0/24}
  storage:    {role: storage,    subnet: 10.71.3.0/24}
  management: {role: management, subnet: 10.71.4.0/24}

storage:
  iscsi:
    target: san-01
    luns:
      - {name: www, size: 64M, filesystem: ext4}

stack:
  kind: pacemaker
  token: 1s
  quorum: {policy: two_node}

fencing:
  method: ipmi
  action: reboot
  # In a split both nodes fence. The delay favours the standby, so the node that holds the disk is fenced.
  delay: {rs-02: 4s}

services:
  web:
    group:
      - {kind: filesystem, lun: www, mountpoint: /srv/www}
      - {kind: vip, address: 192.168.98.244}
      - {kind: daemon, name: nginx}
    domain: {nodes: [rs-01, rs-02], ordered: true, failback: false}
    failover_budget: 30s
