# GFS2 deadlocked once under these faults (docs/reference/defects.md). It is a race, which a replay may miss.
topology: gfs2-drbd
service: farm
driver: virtual
seed: 211
length: 60s
actions:
- {fault: fence-device-password, with: {node: gfs-02}, at: 5.1s, for: 3.5s}
- {fault: ban, with: {service: farm, node: gfs-01}, at: 21.5s, for: 5s}
- {fault: component-stop, with: {node: gfs-01, component: corosync, how: kill}, at: 26.4s, for: 4.1s}
- {fault: one-way, with: {sender: gfs-02, receiver: gfs-01, networks: [heartbeat], percent: 40.0}, at: 43.3s, for: 2.8s}
- {fault: packet-drop, with: {network: heartbeat, percent: 10.0}, after: node gfs-02 is promoted, delay: 200ms, for: 4.4s}
