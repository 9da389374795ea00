"""Fixtures for the tests of images and kernels."""

from tests.machines.debian_archive import archives

__all__ = ["archives"]
