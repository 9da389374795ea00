name: el
description: Pacemaker with iSCSI and IPMI fencing, as site.yml builds it on a cloud image

guest: {image: ../cloud.qcow2}
nodes:
  el1: {disk: 8G}
  el2: {disk: 8G}
  san: {role: storage}

networks:
  service:    {role: service,    subnet: 192.168.50.0/24}
  heartbeat:  {role: heartbeat,  subnet: 10.9.1.0/24}
  storage:    {role: storage,    subnet: 10.9.2.0/24}
  management: {role: management, subnet: 10.9.0.0/24}

storage:
  iscsi: {target: san, luns: [{name: www, size: 64M}]}

provision:
  ansible: ../site.yml
  hosts: [repository.example.test]

hardware: virtual-machine
probe_interval: 100ms
