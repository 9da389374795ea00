"""How LVM's volumes are called under /dev."""

from __future__ import annotations

import re

#: Folders of /dev that are no volume groups.
_NO_GROUPS = "drbd|disk|mapper|md|cciss|zvol"


def volume_of(device: str) -> tuple[str, str]:
    """(volume group, volume) of ``/dev/GROUP/VOLUME``, or of ``/dev/mapper/GROUP-VOLUME``, where a hyphen of a name is
    doubled; ("", "") where ``device`` is no volume."""
    if match := re.fullmatch(rf"/dev/(?!(?:{_NO_GROUPS})/)([\w.-]+)/([\w.-]+)", device):
        return match[1], match[2]
    # multipath calls a partition so
    match = re.fullmatch(r"/dev/mapper/(?!mpath|3\d{10})((?:[\w.]|--)+)-((?:[\w.]|--)+)", device)
    return (match[1].replace("--", "-"), match[2].replace("--", "-")) if match else ("", "")
