topology: web-remote
service: web
changes:
  services:
    pool:
      active: all
      group:
      - kind: daemon
        name: nginx
        port: 8080
        document_root: /srv/pool
      meta:
        resource-stickiness: 1
  hardware: virtual-machine
driver: virtual
seed: 4007601627
boot_seed: 224071598
profile: everything
length: 60s
probe_interval: 100ms
actions:
- {fault: packet-damage, with: {how: reordered, node: remote1, network: heartbeat}, at: 1.5s}
- {fault: slow-boot, with: {node: the node that serves now, seconds: 150.0}, at: 10.9s}
- {fault: daemon-respawn-loop, with: {node: remote1, daemon: pacemaker-remoted}, after: node node2 has the VIP, delay: 200ms}
- {fault: daemon-respawn-loop, with: {node: node1, daemon: pacemaker-schedulerd}, at: 27.9s, for: 3.6s}
- {fault: packet-damage, with: {how: reordered, node: node2, network: service, percent: 5.0}, after: node node2 boots, delay: 500ms}
- {fault: daemon-respawn-loop, with: {node: node1, daemon: pacemaker-fenced}, after: node remote1 has been fenced, delay: 1s}
