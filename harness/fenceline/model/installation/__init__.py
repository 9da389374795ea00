"""What the user supplies to install a cluster, and how a variation changes the result."""
