topology:
  fencing.method: ipmi
notes: ['rsc_location l1: the placement of fencing devices']
without: [without a device, fence_ipmilan, is not a service]
