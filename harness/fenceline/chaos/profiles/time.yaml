description: Clocks jump and drift, machines stand still and are late; services must go on throughout.
mode: survivable
families: {time: 5}
faults: {stun: 2, stun-again: 1, packet-delay: 1, packet-hold: 1, reboot: 0.5}
