"""Lint rules for databases."""
