# A cluster in one file: what stands up, and what it promises. Copy it, give the copy a name, and change what differs.
#   fenceline topology check my-web     says everything that is wrong with it
#   fenceline topology schema           is the JSON Schema, for editors
#   fenceline topology list             shows the shipped ones: DRBD, NFS, GFS2, MariaDB, Heartbeat, keepalived, ...
#   fenceline import FILE...            makes one of the configuration files that a cluster has
name: my-web
description: Two nodes and a storage host; ext4 on iSCSI, VIP, nginx; Pacemaker, fence_ipmilan

# The machines. Each has a kernel of its own and is plugged into every network below; a storage host only where it
# belongs. memory: 512M if nothing is said.
nodes:
  rs-01: {}
  rs-02: {}
  san-01: {role: storage, memory: 256M}

# One switch each. Two networks with the role heartbeat make two corosync links.
networks:
  heartbeat:  {role: heartbeat,  subnet: 10.71.1.0/24}
  service:    {role: service,    subnet: 192.168.98.0/24}
  storage:    {role: storage,    subnet: 10.71.3.0/24}
  management: {role: management, subnet: 10.71.4.0/24}

# The disk that both nodes see, and that only one may mount.
storage:
  iscsi:
    target: san-01
    luns:
      - {name: www, size: 64M, filesystem: ext4}

# The cluster software and its timing.
stack:
  kind: pacemaker
  token: 1s                    # corosync gives a silent node up after so long
  quorum: {policy: two_node}   # or majority, or qdevice

# Every node has a BMC that answers fence_ipmilan. method: none is a cluster without fencing: see what it is worth.
fencing:
  method: ipmi
  action: reboot
  # In a split both shoot. The standby has the head start: the node that was cut off with the disk loses.
  delay: {rs-02: 4s}

# What clients want: an ordered group, where it may run, and for how long it may be away.
services:
  web:
    group:
      - {kind: filesystem, lun: www, mountpoint: /srv/www}
      - {kind: vip, address: 192.168.98.244}
      - {kind: daemon, name: nginx}
    domain: {nodes: [rs-01, rs-02], ordered: true, failback: false}
    failover_budget: 30s
