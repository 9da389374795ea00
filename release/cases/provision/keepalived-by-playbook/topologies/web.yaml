name: web
description: nginx and keepalived, as site.yml installs them

nodes:
  web1: {}
  web2: {}

networks:
  service:    {role: service,    subnet: 192.168.50.0/24}
  management: {role: management, subnet: 10.9.0.0/24}

provision:
  ansible: ../site.yml
  groups: {web: [web1, web2]}
  variables: {web_address: "{{ fenceline_free_addresses[0] }}"}

services:
  web: {failover_budget: 15s}
