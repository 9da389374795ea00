"""Lint rules for DRBD."""
