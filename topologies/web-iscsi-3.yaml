# yaml-language-server: $schema=topology.schema.json
# Three nodes with majority quorum and two heartbeat networks. The site is on an iSCSI disk.
name: web-iscsi-3
description: Three nodes, majority quorum, two corosync links, a storage host; Pacemaker, fence_ipmilan

nodes:
  node1: {}
  node2: {}
  node3: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat-a: {role: heartbeat,  subnet: 10.72.1.0/24}
  heartbeat-b: {role: heartbeat,  subnet: 10.72.2.0/24}
  service:     {role: service,    subnet: 192.168.30.0/24}
  storage:     {role: storage,    subnet: 10.72.3.0/24}
  management:  {role: management, subnet: 10.72.4.0/24}

storage:
  iscsi:
    target: san-01
    luns:
      - {name: www, size: 64M, filesystem: ext4}

stack:
  kind: pacemaker
  token: 1s
  quorum: {policy: majority}

fencing:
  method: ipmi
  action: reboot

services:
  webservice:
    group:
      - {kind: filesystem, lun: www, mountpoint: /srv/www}
      - {kind: vip, address: 192.168.30.230}
      - {kind: daemon, name: nginx}
    domain: {nodes: [node1, node2, node3], ordered: true, failback: false}
    failover_budget: 30s
