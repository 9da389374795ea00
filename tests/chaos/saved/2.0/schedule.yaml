fenceline: 2.0.0
topology: haproxy-keepalived
service: web
changes:
  hardware: virtual-machine
topology_key: b9ad0802d523
driver: virtual
seed: 1
profile: network
mode: survivable
length: 20s
probe_interval: 100ms
actions:
- {fault: vip-removed, with: {node: the node that serves now, service: web}, at: 600ms, for: 5.5s}
- {fault: firewall, with: {node: lb2, networks: [management], way: out}, after: node lb1 boots, delay: 2s, for: 1.3s}
