# yaml-language-server: $schema=topology.schema.json
# Apache httpd with its site on an iSCSI disk. The application is declared in harness/fenceline/daemons/apache.yaml.
name: apache-iscsi
description: Two nodes and a storage host; Apache httpd on ext4 on iSCSI, VIP; Pacemaker, fence_ipmilan
hardware: virtual-machine
cpu_cost: free

nodes:
  web-01: {}
  web-02: {}
  san-01: {role: storage, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.91.1.0/24}
  service:    {role: service,    subnet: 192.168.91.0/24}
  storage:    {role: storage,    subnet: 10.91.3.0/24}
  management: {role: management, subnet: 10.91.4.0/24}

storage:
  iscsi:
    target: san-01
    luns:
      - {name: www, size: 64M, filesystem: ext4}

stack:
  kind: pacemaker
  token: 1s
  quorum: {policy: two_node}
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network. dampen waits for the results of all
  # nodes, so that nothing moves for one lost ping or if the pinged host itself is down.
  ping: {hosts: [client], rule: relocate, attempts: 1, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  action: reboot
  delay: {web-02: 4s}

services:
  web:
    group:
      - {kind: filesystem, lun: www, mountpoint: /srv/www}
      # Without nic, a stop leaves the address on an interface that is down.
      - {kind: vip, address: 192.168.91.244, extra: {parameters: {nic: eth1}}}
      - {kind: resource, daemon: apache}
    domain: {nodes: [web-01, web-02], ordered: true, failback: false}
    failover_budget: 40s
