"""Connects to a cluster that already exists, observes it and injects faults, with only SSH and fence agents."""

#: The value of ``--driver`` for the cluster in a project's attach.yaml.
DRIVER = "attach"
