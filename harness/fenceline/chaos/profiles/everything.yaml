description: All faults that are no defects, whatever they take away; safety throughout, services wherever enough is left.
mode: any
families:
  network: 5
  node: 4
  hardware: 1
  fencing: 2
  storage: 2
  drbd: 3
  administration: 3
  process and cpu: 2
  process: 2
  resources: 2
  resource agents: 2
  quorum: 1
  site: 3
  time: 1
  network service: 0.5
max_active: 3
# A fault that is healed within half a minute rarely keeps a service down for longer than its failover budget.
share_unhealed: 0.2
