fenceline: 1.0.0
topology: web-iscsi
service: web
topology_key: a0a1cab1a715
seed: 1
profile: merged.yaml
length: 120s
probe_interval: 100ms
actions:
- {fault: packet-reorder, with: {node: rs-02, network: heartbeat, percent: 20.0}, at: 600ms, for: 29.8s}
- {fault: packet-reorder, with: {node: rs-01, network: heartbeat}, at: 5.3s, for: 11.6s}
- {fault: link-loss, with: {sender: rs-02, receiver: rs-01, networks: [heartbeat], percent: 40.0}, after: node rs-01 has been fenced, for: 5.6s}
- {fault: packet-kind-drop, with: {network: service, kind: http}, after: node rs-02 has the VIP, delay: 1s, for: 3.5s}
- {fault: packet-kind-drop, with: {network: management, percent: 10.0, kind: ipmi}, at: 18.8s, for: 3.9s}
- {fault: packet-kind-drop, with: {network: heartbeat}, at: 23.6s, for: 3s}
- {fault: packet-corrupt, with: {node: rs-01, network: heartbeat, percent: 20.0}, at: 28.4s, for: 8.3s}
- {fault: service-kill, with: {node: the node that serves now, service: web}, at: 32.4s, for: 16.9s}
- {fault: packet-duplicate, with: {node: rs-02, network: heartbeat}, at: 36.8s, for: 2.8s}
- {fault: service-kill, with: {node: the node that serves now, service: web}, at: 41.6s, for: 4.7s}
- {fault: service-kill, with: {node: the node that serves now, service: web}, at: 50.2s, for: 17.3s}
- {fault: packet-corrupt, with: {node: rs-01, network: heartbeat, percent: 40.0}, at: 55.1s, for: 2.4s}
- {fault: packet-kind-drop, with: {network: service, kind: arp}, at: 59.2s, for: 3.9s}
- {fault: packet-corrupt, with: {node: rs-01, network: heartbeat, percent: 1.0}, at: 63.3s, for: 2.9s}
- {fault: service-kill, with: {node: the node that serves now, service: web}, at: 67.8s, for: 3.5s}
- {fault: service-kill, with: {node: the node that serves now, service: web}, at: 72.7s, for: 2.8s}
- {fault: link-loss, with: {sender: rs-01, receiver: rs-02, networks: [heartbeat], percent: 80.0}, at: 77.4s, for: 4.1s}
- {fault: packet-duplicate, with: {node: rs-01, network: heartbeat}, at: 82s, for: 14.5s}
- {fault: service-kill, with: {node: the node that serves now, service: web}, at: 86.1s, for: 25.9s}
- {fault: link-loss, with: {sender: rs-01, receiver: rs-02, networks: [heartbeat], percent: 20.0}, at: 98.6s, for: 17.4s}
- {fault: packet-corrupt, with: {node: the node that serves now, network: heartbeat}, at: 112.4s, for: 2.4s}
