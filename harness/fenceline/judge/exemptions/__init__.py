"""The named reasons why an invariant may not be required. Each function returns the uses that the log supports."""
