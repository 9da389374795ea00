"""Prepare input files for conversion: extract them from scripts and documents, and mask their secrets."""
