# Only a `resource` takes `records`, and a generated keepalived runs none.
name: pair
nodes:
  web1: {}
  web2: {}
networks:
  heartbeat:  {role: heartbeat,  subnet: 10.9.1.0/24}
  service:    {role: service,    subnet: 192.168.50.0/24}
  management: {role: management, subnet: 10.9.0.0/24}
stack: {kind: pacemaker, token: 1s, quorum: {policy: two_node}}
fencing: {method: ipmi}
services:
  web:
    group:
      - {kind: vip, address: 192.168.50.200}
      - {kind: resource, agent: "systemd:nginx", port: 80, process: nginx, probe: {http: /}}
    domain: {nodes: [web1, web2], ordered: true, failback: false}
    failover_budget: 30s
