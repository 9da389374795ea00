"""Identifies this installation, so that workers with other code or another guest image can be refused.

A worker is another process or host to which episodes and scenarios are sent to run.
"""

from __future__ import annotations

from fenceline.core.code_hash import code_key
from fenceline.machines.image.guest_image import find_image, recipe_key

#: Begins the keys of an identity that have the version of a guest package.
PACKAGE = "package "
_MAX_NAMED_PACKAGES = 10


def identity() -> dict[str, str]:
    """Return the hashes of Fenceline's code and of the guest image's recipe, and the image's package versions."""
    image = find_image(groups=())
    packages = {PACKAGE + name: version for name, version in image.versions().items()} if image else {}
    return {"code": code_key(), "guest image": recipe_key()} | packages


def package_warning(wanted: dict[str, str], actual: dict[str, str]) -> str | None:
    """Return a warning if the images of two identities have different versions of a package.

    One recipe gives other packages after each of Debian's updates, so this is no reason to refuse a worker.
    """
    differences = [
        f"{name.removeprefix(PACKAGE)} {actual[name]} instead of {version}"
        for name, version in wanted.items()
        if name.startswith(PACKAGE) and actual.get(name, version) != version
    ]
    if not differences:
        return None
    more = f" and {count} more" if (count := len(differences) - _MAX_NAMED_PACKAGES) > 0 else ""
    return (
        f"its guest image has other package versions: {', '.join(differences[:_MAX_NAMED_PACKAGES])}{more}. "
        "Its results may differ: give all hosts one image with `fenceline image export` and `import`"
    )
