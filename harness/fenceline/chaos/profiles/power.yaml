description: Nodes lose their power, panic, hang for a while and come back; one at a time, as two are a blackout.
ground: survivable
families: {node: 8, process and cpu: 1}
lasts: [5s, 40s]
rest: [10s, 60s]
