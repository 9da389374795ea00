"""Lint rules for keepalived."""
