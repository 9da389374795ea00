"""Virtual fencing devices: IPMI BMCs and SNMP power distribution units."""
