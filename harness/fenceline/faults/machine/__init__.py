"""Faults of whole machines: power, pauses, hardware, clocks and exhausted resources."""
