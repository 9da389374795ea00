# This file describes one cluster. To describe another, copy it and change its name.
#   fenceline topology check my-web     reports all errors
#   fenceline topology schema           prints the JSON Schema, for editors
#   fenceline topology list             lists the shipped ones: DRBD, NFS, GFS2, MariaDB, Heartbeat, keepalived, ...
#   fenceline adopt FILE...             makes a project of an existing cluster's configuration files
name: my-web
description: Two nodes and a storage host; ext4 on iSCSI, VIP, nginx; Pacemaker, fence_ipmilan

# The default is a server, which boots in 30 s and whose BMC needs a second. Chaos tries both kinds, unless you state one.
# hardware: virtual-machine

# The machines. A cluster node is on every network below. The default memory is 512M.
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
    replacement_timeout: 5s    # how long I/O waits for a lost path; the default is 120s
    luns:
      - {name: www, size: 64M, filesystem: ext4}

# The cluster software and its timing. A setting that is not stated has the software's own default.
stack:
  kind: pacemaker
  token: 1s                    # Corosync declares a silent node lost after this time
  quorum: {policy: two_node}   # or majority, or qdevice
  # Otherwise a start that failed during a short storage outage keeps the service off that node until a cleanup.
  resource_defaults: {failure-timeout: 20s}
  # Otherwise no monitor notices that a node has lost the service network.
  ping: {hosts: [client], rule: relocate, attempts: 1, monitor: 5s, dampen: 8s}

# Every node has a virtual BMC for fence_ipmilan. Try `method: none` to see what happens without fencing.
fencing:
  method: ipmi
  action: reboot
  # In a partition each node tries to fence the other. This delay lets the standby win.
  delay: {rs-02: 4s}

# Each service is an ordered group of resources, with the nodes that it may run on.
services:
  web:
    group:
      # Without the depth, a file system that has lost its disk counts as healthy.
      - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor_depth: 20}
      # Without nic, a stop leaves the address on an interface that is down.
      # Without arp_count_refresh, routers never learn of a node that won a fence race while its cables were cut.
      - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      # Without the deep monitor, an nginx that hangs or has no workers counts as healthy.
      - {kind: daemon, name: nginx, deep_monitor: 10s}
    domain: {nodes: [rs-01, rs-02], ordered: true, failback: false}
    failover_budget: 30s
