"""Lint rules for Corosync and its quorum device."""
