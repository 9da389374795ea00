"""Convert a Pacemaker configuration to a topology."""
