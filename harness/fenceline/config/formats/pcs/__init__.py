"""Parse pcs commands and ``pcs config`` output into a CIB."""
