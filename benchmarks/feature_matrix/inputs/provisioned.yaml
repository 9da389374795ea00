name: pair
nodes:
  web1: {memory: 256M}
  web2: {memory: 256M}
networks:
  service:    {role: service,    subnet: 192.168.50.0/24, device: eth0}
  management: {role: management, subnet: 10.9.0.0/24}
guest: {packages: [nginx-light, keepalived]}
provision: {script: ../build.sh, inputs: [../keepalived.conf]}
services:
  web: {failover_budget: 10s}
