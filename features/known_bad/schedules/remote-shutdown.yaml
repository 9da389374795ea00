# pacemaker-remoted exits before its resources have stopped, and its node is fenced (docs/reference/defects.md).
topology: web-remote
driver: virtual
seed: 1
length: 20s
probe_interval: 100ms
actions:
- {fault: software-stop, with: {nodes: [remote1]}, at: 1s, for: 10s}
