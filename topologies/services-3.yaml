# yaml-language-server: $schema=topology.schema.json
# Two services on three nodes, without a shared disk. Scenarios add the constraints between the services.
name: services-3
description: Three nodes, majority quorum, two web services without a shared disk; Pacemaker, fence_ipmilan

nodes:
  node1: {}
  node2: {}
  node3: {}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.77.1.0/24}
  service:    {role: service,    subnet: 192.168.77.0/24}
  management: {role: management, subnet: 10.77.4.0/24}

stack:
  kind: pacemaker
  token: 1s
  dc_deadtime: 2s
  resource_stickiness: 100
  # With wait_for_all, two members have no quorum after one of them has restarted, until the third is back.
  quorum: {policy: majority, wait_for_all: false}
  # Otherwise a start that failed for a transient reason keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 20s}
  # Otherwise no monitor notices that a node has lost the service network. dampen waits for the results of all
  # nodes, so that nothing moves for one lost ping or if the pinged host itself is down.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

fencing:
  method: ipmi
  power_wait: 0s
  action: reboot

services:
  web:
    group:
      # Without nic, a stop leaves the address on an interface that is down.
      - {kind: vip, address: 192.168.77.200, extra: {parameters: {nic: eth1}}}
      # Without the deep monitor, an nginx that hangs or has no workers counts as healthy.
      - {kind: daemon, name: nginx, document_root: /srv/web, deep_monitor: 10s}
    domain: {nodes: [node1, node2, node3], ordered: true, failback: false}
    failover_budget: 30s
  app:
    group:
      - {kind: vip, address: 192.168.77.201, extra: {parameters: {nic: eth1}}}
      - {kind: daemon, name: nginx, port: 8080, document_root: /srv/app, deep_monitor: 10s}
    domain: {ordered: false}
    failover_budget: 30s
