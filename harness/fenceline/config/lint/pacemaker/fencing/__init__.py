"""Lint rules for Pacemaker's fencing."""
