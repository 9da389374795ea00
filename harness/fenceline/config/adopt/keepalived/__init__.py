"""Adoption of a keepalived cluster. keepalived runs the input's files and scripts; see keepalived.conf(5)."""
