# yaml-language-server: $schema=topology.schema.json
# Two members and a remote node. The remote node runs the service and has no vote. A member holds the connection to it.
name: web-remote
description: Two members and a pacemaker_remote node that runs the service; no shared disk; Pacemaker, fence_ipmilan

nodes:
  node1: {}
  node2: {}
  remote1: {role: remote}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.78.1.0/24}
  service:    {role: service,    subnet: 192.168.78.0/24}
  management: {role: management, subnet: 10.78.4.0/24}

stack:
  kind: pacemaker
  token: 1s
  quorum: {policy: two_node}

fencing:
  method: ipmi
  action: reboot

services:
  web:
    group:
      - {kind: vip, address: 192.168.78.200}
      - {kind: daemon, name: nginx, document_root: /srv/web}
    domain: {nodes: [remote1, node1, node2], ordered: true, failback: false}
    failover_budget: 60s
