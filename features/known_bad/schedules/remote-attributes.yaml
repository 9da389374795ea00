# Pacemaker 3 erases a remote node's attributes if its connection moves while the DC is fenced
# (docs/reference/defects.md). Without the loop of crm_attribute, it never records the result of the ping.
topology: web-remote
changes:
  guest: {release: trixie}
  hardware: virtual-machine
  nodes:
    node3: {}
    remote1: {rc_local: ["systemd-run sh -c 'while sleep 4; do crm_attribute -N remote1 -l reboot -n rack -v a; done'"]}
  stack: {quorum: {policy: majority, wait_for_all: false, without_quorum: freeze}, ping: {rule: must}}
driver: virtual
seed: 2134258163
boot_seed: 923088054
length: 35s
probe_interval: 100ms
actions:
- {fault: process-exhaustion, with: {node: node1, seconds: 4.7}, at: 22.7s}
