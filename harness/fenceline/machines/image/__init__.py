"""Builds and caches the guest image."""
