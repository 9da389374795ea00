refused:
  - "Missing: resources, constraints and fencing"
  - "corosync.conf:27: two_node is set with 3 nodes"
