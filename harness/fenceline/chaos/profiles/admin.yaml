description: What administrators do all day, standby, moves, restarts, changes, with a fault thrown in.
ground: maintenance
families: {administration: 10, node: 1, network: 1, process and cpu: 0.5}
lasts: [4s, 30s]
rest: [5s, 25s]
