topologies: [web-iscsi]
vary:
  web-iscsi:
    fencing.power_wait: [2s]
    fencing.extra.ipmi.pcmk_reboot_timeout: [2min]
driver: virtual
time: 1h
seed: 90
