# Diskless SBD does not reset a node that keeps forming memberships without quorum (docs/reference/defects.md).
topology: web-bond
driver: virtual
seed: 3311454183
boot_seed: 3527573407
length: 45s
probe_interval: 100ms
actions:
- {fault: partition-bridge, with: {node: rs-03, networks: [heartbeat]}, at: 900ms, for: 24.3s}
