# A node regains quorum during its watchdog fencing, and is considered fenced while it runs (docs/reference/defects.md).
topology: web-bond
service: web
driver: virtual
seed: 256571473
boot_seed: 967176242
length: 60s
probe_interval: 100ms
actions:
- {fault: packet-delay, with: {node: the node that serves now, network: service, delay: 6.25, jitter: 5.0}, at: 600ms, for: 22s}
- {fault: dns-gone, with: {node: rs-02}, at: 5s, for: 8.25s}
- {fault: packet-delay, with: {node: rs-03, network: heartbeat, delay: 0.05}, after: node rs-02 has the VIP, delay: 2s, for: 5s}
- {fault: one-way, with: {sender: rs-02, receiver: rs-03, networks: [management, heartbeat, service], percent: 80.0}, at: 17.8s, for: 7.5s}
