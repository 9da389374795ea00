description: What administrators do all day, standby, moves, restarts, changes, with a fault thrown in.
mode: maintenance
families: {administration: 10, node: 1, network: 1, process and cpu: 0.5}
interval: [5s, 25s]
