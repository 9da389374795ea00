"""The source configuration of a cluster: its input files, and the views of them that lint and adopt both read."""
