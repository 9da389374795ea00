"""Programs that run on the nodes. They need only the standard library of Python 3.6 (RHEL 8, SLES 15)."""
