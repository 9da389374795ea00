"""A whole live acceptance on a cluster that was built with pcs, beside another cluster with the same node names."""
