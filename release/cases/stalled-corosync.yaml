# Corosync on db-03 spins for a second between two lines of its log, as the new membership forms.
topology: pgsql-paf
service: pgsql
changes:
  hardware: virtual-machine
driver: virtual
seed: 893881378
profile: network
mode: survivable
length: 30s
probe_interval: 100ms
actions:
- {fault: firewall, with: {node: the node that serves now, networks: [heartbeat], answer: reject}, at: 1.3s, for: 26.4s}
