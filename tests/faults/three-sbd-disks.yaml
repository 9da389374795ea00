name: three-sbd-disks
nodes: {rs-01: {}, rs-02: {}, san-01: {role: storage}}
networks:
  heartbeat: {role: heartbeat, subnet: 10.79.1.0/24}
  service: {role: service, subnet: 192.168.94.0/24}
  storage: {role: storage, subnet: 10.79.3.0/24}
  management: {role: management, subnet: 10.79.4.0/24}
storage:
  iscsi:
    target: san-01
    luns:
      - {name: sbd-1, size: 4M, filesystem: null}
      - {name: sbd-2, size: 4M, filesystem: null}
      - {name: sbd-3, size: 4M, filesystem: null}
stack: {kind: pacemaker, quorum: {policy: two_node}}
fencing: {method: sbd, sbd: {luns: [sbd-1, sbd-2, sbd-3]}, delay: {rs-02: 2s}}
services:
  web:
    group: [{kind: vip, address: 192.168.94.244, probe_port: 7000}]
