fenceline: 1.0.0
topology: web-remote
service: web
topology_key: 7353ad6b091d
driver: virtual
seed: 1
profile: everything
length: 400s
probe_interval: 100ms
actions:
- {fault: component-stop, with: {node: the node that serves now}, at: 1.5s, for: 6.3s}
- {fault: fence-device-password, with: {node: the node that serves now}, at: 10.1s, for: 8s}
