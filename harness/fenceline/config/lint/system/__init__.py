"""Lint rules for the nodes' own settings and the applications' configuration files."""
