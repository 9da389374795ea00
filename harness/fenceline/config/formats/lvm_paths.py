"""Parse the device paths of LVM logical volumes."""

from __future__ import annotations

import re

#: Folders in /dev that are not volume groups.
_NOT_VOLUME_GROUPS = "drbd|disk|mapper|md|cciss|zvol"


def parse_lvm_path(device: str) -> tuple[str, str]:
    """Return (volume group, logical volume) for ``device``, or ("", "") if it is not a logical volume.

    The path is ``/dev/GROUP/VOLUME``, or ``/dev/mapper/GROUP-VOLUME`` with the hyphens in the names doubled.
    """
    if match := re.fullmatch(rf"/dev/(?!(?:{_NOT_VOLUME_GROUPS})/)([\w.-]+)/([\w.-]+)", device):
        return match[1], match[2]
    # Exclude multipath partitions (mpatha-part1, or a WWID that starts with 3), whose names have the same form.
    match = re.fullmatch(r"/dev/mapper/(?!mpath|3\d{10})((?:[\w.]|--)+)-((?:[\w.]|--)+)", device)
    return (match[1].replace("--", "-"), match[2].replace("--", "-")) if match else ("", "")
