description: Sites are lost or cut off, and the links between them fail; one at a time, as two leave no majority.
mode: survivable
families: {site: 8}
faults: {power-off: 1, service-kill: 1}
interval: [10s, 60s]
