findings: []
topology:
  fencing.method: sbd
  fencing.sbd.luns: []
  fencing.sbd.watchdog_timeout: 5.0
