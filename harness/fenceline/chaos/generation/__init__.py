"""Generates schedules from a seed."""
