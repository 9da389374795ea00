"""Lint rules for keepalived. As in LVS, a node that runs keepalived is called a director."""
