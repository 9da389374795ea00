"""Rules for SBD."""
