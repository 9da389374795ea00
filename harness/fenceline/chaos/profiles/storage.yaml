description: Disks are late, fail and fill up, sessions and replicas break; safety throughout, services once it is over.
mode: any
families: {storage: 6, drbd: 4, resources: 2}
faults: {power-off: 0.5, packet-drop: 0.5, mount-busy: 1}
