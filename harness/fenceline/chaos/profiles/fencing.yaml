description: Fencing devices are dead, slow and refuse, while nodes are lost; safety throughout.
mode: any
families: {fencing: 5, node: 3}
faults: {network-cut: 1.5, partition: 1, agent-fails: 1, daemon-kill: 0.5}
share_during_failover: 0.4
