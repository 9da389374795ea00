"""The run viewer: an interactive timeline with the merged log, and the same timeline as a trace file."""
