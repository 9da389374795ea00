description: Nodes lose their power, panic, hang for a while and come back; one at a time, as two are a blackout.
mode: survivable
families: {node: 8, process and cpu: 1}
interval: [10s, 60s]
