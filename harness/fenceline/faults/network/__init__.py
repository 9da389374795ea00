"""Network faults: cables, partitions, packet damage, firewalls, addresses and DNS."""
