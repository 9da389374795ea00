"""The shipped topology with sites, with changes."""

import yaml

from fenceline.core.places import shipped
from fenceline.model.load import merged, parse_topology


def stretched(**changes):
    raw = yaml.safe_load((shipped("topologies") / "ledger-stretched.yaml").read_text())
    return parse_topology(merged(raw, changes), "a test")


def subnets(**by_site):
    return {"networks": {"service": {"site_subnets": by_site}}}
