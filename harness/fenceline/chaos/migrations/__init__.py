"""Converts the schedules, baselines and campaigns of earlier releases. No other part of chaos knows their forms."""
