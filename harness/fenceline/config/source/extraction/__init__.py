"""Extraction of configuration files from scripts and documents, and the masking of their secrets."""
