"""Preprocess keepalived.conf, and work out the effective settings of its VRRP instances."""
