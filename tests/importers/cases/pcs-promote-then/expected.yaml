topology:
  services.vip.domain.nodes: [beta, alpha]
  services.vip.group.0.monitor: 0.0
notes: ['pcs.sh:8: cli-prefer-vip is left over from a move', 'pcs.sh:9: vip: is-managed=false']
without: [has no action of its own]
