"""The host checks behind ``fenceline doctor``."""
