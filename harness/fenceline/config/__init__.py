"""Configuration files of existing clusters: parsers, lint rules, conversion to a topology, and ``adopt``."""
