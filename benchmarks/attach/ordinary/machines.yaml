# The machines of two clusters. Fenceline starts no cluster software here: build.sh does.
# node1 to node3 become "staging". twin1 to twin3 become "production", and also call themselves node1 to node3.
name: two-clusters
guest: {packages: [firewalld]}
nodes:
  node1: {}
  node2: {}
  node3: {}
  twin1: {}
  twin2: {}
  twin3: {}
  san-01: {role: storage, memory: 256M}
networks:
  heartbeat:  {role: heartbeat,  subnet: 10.72.1.0/24}
  service:    {role: service,    subnet: 192.168.30.0/24}
  storage:    {role: storage,    subnet: 10.72.3.0/24}
  management: {role: management, subnet: 10.72.4.0/24}
storage:
  iscsi: {target: san-01, luns: [{name: www, size: 64M, filesystem: ext4}]}
# The rest tells the observers of the ground truth what to expect.
stack: {kind: pacemaker, start: never, token: 3650ms}
fencing: {method: ipmi}
services:
  web:
    group:
      - {kind: filesystem, lun: www, mountpoint: /var/www/html}
      - {kind: vip, address: 192.168.30.230}
      - {kind: daemon, name: nginx, probe_interval: 50ms}
    domain: {nodes: [node1, node2], ordered: false, restricted: true}
    failover_budget: 60s
