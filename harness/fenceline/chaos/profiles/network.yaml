description: Networks lose, delay and cut, whole ones and single directions; services must go on throughout.
mode: survivable
families: {network: 8, network service: 1}
faults: {stun: 0.5, service-kill: 0.5}
