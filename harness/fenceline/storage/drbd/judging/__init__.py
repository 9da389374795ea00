"""The invariant and the exemption that apply only to DRBD. They are found through the entry point of invariants."""
