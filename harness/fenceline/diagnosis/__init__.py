"""Follows a failure in a saved run back to its cause. Stacks and storage types extend ``base.Diagnosis``."""
