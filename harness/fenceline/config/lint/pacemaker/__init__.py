"""Lint rules for Pacemaker's configuration."""
