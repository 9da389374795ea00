"""Virtual fencing devices: IPMI BMCs, SNMP power distribution units, and the hypervisor's login for fence_virsh."""
