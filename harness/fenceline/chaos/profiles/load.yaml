description: CPUs, disks, memory and files run short while something else happens; services must go on throughout.
mode: survivable
families: {resources: 5, process and cpu: 2, process: 2, resource agents: 2}
faults: {stun: 1, stun-again: 1, power-off: 0.5, rate-limit: 0.5}
max_active: 3
