# What is right: a client logs in to the target, and lost writes are checked.
name: target
nodes: {db1: {}, db2: {}, san: {role: storage}}
networks:
  service:    {role: service,    subnet: 192.168.50.0/24}
  storage:    {role: storage,    subnet: 10.9.2.0/24}
  management: {role: management, subnet: 10.9.0.0/24}
storage:
  iscsi: {target: san, luns: [{name: data, size: 512M}]}
guest: {packages: [pacemaker, pacemaker-cli-utils, resource-agents, fence-agents, ipmitool, targetcli-fb, openssl]}
provision:
  script: ../build.sh
probe_interval: 100ms
