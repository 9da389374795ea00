topology:
  services.W.domain.failback: false
notes: ["c1 .*pidof haproxy.*not expressed", "c2 .*gw.sh", "192.168.60.200: a service can have only one address"]
without: ["haproxy.cfg"]
