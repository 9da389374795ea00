"""Lint rules for HAProxy."""
