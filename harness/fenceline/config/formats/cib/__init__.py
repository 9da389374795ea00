"""Build, normalise and read Pacemaker's cluster information base (CIB)."""
