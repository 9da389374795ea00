"""Reads the description of a real cluster from its files. It knows no stub, recipe or translation."""
