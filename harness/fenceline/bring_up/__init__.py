"""Builds a cluster: networks, machines, virtual fence devices and software."""
