"""Lint rules for Pacemaker's constraints and groups."""
