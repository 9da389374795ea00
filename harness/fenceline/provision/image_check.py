"""Checks a cloud image for ``fenceline doctor``: it provisions one machine with a script that looks around."""

from __future__ import annotations

from pathlib import Path

from fenceline.bring_up.on_demand import run_provision
from fenceline.core.progress import LineWriter
from fenceline.machines.image.guest_image import ensure_image, remove_tree
from fenceline.model.installation.provision_cache import blank_form, provision_key
from fenceline.model.load import parse_topology


def check_image(image: Path, firmware: str, progress: LineWriter) -> None:
    """Boot ``image`` with ``firmware``, and report each check as ``progress``. Nothing stays in the cache.

    Raises:
        FencelineError: If it does not boot, or lacks something that Fenceline needs.
    """
    raw = {
        "name": "image-check",
        "guest": {"image": str(image.absolute()), "firmware": firmware},
        "nodes": {"node1": {}},
        "networks": {
            "service": {"role": "service", "subnet": "192.168.50.0/24"},
            "management": {"role": "management", "subnet": "10.9.0.0/24"},
        },
        "provision": {"script": str(Path(__file__).with_name("check-image.sh"))},
    }
    blank = parse_topology(blank_form(raw), str(image))
    ensure_image(progress, blank.guest)
    assert blank.provision is not None
    provision = blank.provision.model_copy(update={"key": provision_key(blank)})
    try:
        run_provision(blank.model_copy(update={"provision": provision}), progress, force=True)
    finally:
        remove_tree(provision.folder)
    progress(f"{image} can be a node")
