# A generated keepalived runs no application itself, so nginx is on a real server.
name: pair
nodes:
  web1: {memory: 256M}
  web2: {memory: 256M}
  www: {role: real-server, memory: 256M}
networks:
  heartbeat:  {role: heartbeat,  subnet: 10.9.1.0/24}
  service:    {role: service,    subnet: 192.168.50.0/24}
  management: {role: management, subnet: 10.9.0.0/24}
stack: {kind: keepalived, advert_interval: 2s, adverts_on: service}
fencing: {method: none}
services:
  web:
    group:
      - {kind: vip, address: 192.168.50.200}
      - {kind: daemon, name: haproxy, port: 80, real_servers: [www], monitor: 1s}
    domain: {nodes: [web1, web2], ordered: true, failback: false}
    failover_budget: 10s
