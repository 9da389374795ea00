"""Read the device paths and addresses of a resource in drbd.conf; see drbd.conf(5)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive


def device_paths(resource: Directive) -> set[str]:
    """Return all device paths of ``resource``, from any of its sections."""
    paths, queue = {f"/dev/drbd/by-res/{resource.words[1]}"}, [resource]
    for block in queue:  # breadth first: the list grows during the loop
        paths |= set(section_device_paths(block))
        queue += [directive for directive in block.body or () if directive.body is not None]
        if block.name == "volume" and len(block.words) > 1:
            paths.add(f"/dev/drbd/by-res/{resource.words[1]}/{block.words[1]}")
    return paths | {f"/dev/drbd/by-res/{resource.words[1]}/0"}


def section_device_paths(block: Directive) -> Iterator[str]:
    """Yield the device paths in a section: "/dev/drbd1", "minor 1" or "/dev/drbd_r minor 1"."""
    for directive in block.all("device"):
        words = directive.words[1:]
        if words and words[0].startswith("/"):
            yield words[0]
        if "minor" in words[:-1]:
            yield f"/dev/drbd{words[words.index('minor') + 1]}"


def endpoints(block: Directive) -> Iterator[tuple[str, str]]:
    """Yield the (IP address, port) of each replica in a resource, or in one of its sections."""
    for directive in block.body or ():
        if directive.name in ("address", "host", "floating"):
            for word in directive.words[1:]:
                address, _, port = word.rpartition(":")
                if address and port.isdecimal():
                    yield address.strip("[]").lower(), port
        yield from endpoints(directive)
