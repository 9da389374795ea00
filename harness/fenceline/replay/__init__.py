"""Runs a saved run again in virtual time, and pauses it for inspection."""
