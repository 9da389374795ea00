"""Finds timeouts with which a cluster meets an RTO, and does not fail over for mere noise."""
