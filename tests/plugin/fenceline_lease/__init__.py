"""An example plug-in, which adds one invariant."""
