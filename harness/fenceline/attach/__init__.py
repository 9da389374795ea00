"""Connects to a cluster that already exists, observes it and injects faults, with only SSH and fence agents."""

#: The value of ``--driver`` for the cluster in a project's attach.yaml.
DRIVER = "attach"
#: Printed before each live run.
EXPERIMENTAL = (
    "--live is experimental. It can harm machines outside the cluster if a node name or a BMC address is wrong, "
    "and it can give a wrong PASS. Do not use it on or beside a production cluster."
)
