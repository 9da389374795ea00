"""Convert a keepalived configuration to a topology."""
