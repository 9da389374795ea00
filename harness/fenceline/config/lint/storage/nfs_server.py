"""Rule for the NFS server's settings in nfs.conf."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.line_files import read_ini
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

_DEFAULT_GRACE_S = 90.0  # how long an NFS server waits for clients to reclaim their state


@rule("nfs-server-settings", "nfs.conf(5), nfsd: grace-time, host", SHOWN_BY_POWER_LOSS)
def check_nfs_server_settings(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The NFS server has a long grace time, disables the version that clients use, or listens on the wrong address."""
    vips = floating_addresses(config)
    for file in config.service_files:
        settings = read_ini(file).options
        value, location = settings.get(("nfsd", "grace-time"), ("", ""))
        if (parse_seconds(value) or 0.0) > _DEFAULT_GRACE_S:
            yield diagnostic_at(
                location,
                message=(
                    f"grace-time is {value} s: clients cannot open or lock files for that long after a failover. The "
                    f"default is {_DEFAULT_GRACE_S:g} s"
                ),
            )
        disabled_versions = {
            key.removeprefix("vers"): setting_location
            for (section, key), (value, setting_location) in settings.items()
            if section == "nfsd" and re.match(r"vers[\d.]+$", key) and booleans.NFS.is_false(value)
        }
        for source, number, line in numbered_lines(config.files if disabled_versions else ()):
            # An NFS mount with a version option, in fstab, in XML or on a command line.
            match = re.search(r"(?:^[^#]*\snfs4?\s.*|type=[\"']?nfs4?\b.*|-t nfs4?\b.*)\b(?:nfs)?vers=([\d.]+)", line)
            if match is None:
                continue
            mounts_vip = any(re.search(rf"(?<![\d.]){re.escape(address)}:", line) for address in vips)
            major_version = match[1].partition(".")[0]
            version = next((candidate for candidate in (match[1], major_version) if candidate in disabled_versions), "")
            if mounts_vip and version:
                yield diagnostic_at(
                    disabled_versions[version],
                    source.at(number),
                    message=f"vers{version} is off, but clients mount with version {match[1]}: the server refuses them",
                )
        value, location = settings.get(("nfsd", "host"), ("", ""))
        is_fixed_address = value not in vips and re.match(r"127\.|localhost|[\d.]+$", value)
        if vips and is_fixed_address:
            yield diagnostic_at(
                location,
                message=(
                    f"the server listens on {value}, not on its VIP ({', '.join(sorted(vips))}): clients cannot "
                    "reach it after a failover"
                ),
            )
