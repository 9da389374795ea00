"""Every feature on every kind of cluster."""
