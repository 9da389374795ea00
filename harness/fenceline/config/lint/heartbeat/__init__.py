"""Lint rules for Heartbeat and ldirectord."""
