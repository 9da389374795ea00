"""Lint rules for cman and rgmanager (cluster.conf)."""
