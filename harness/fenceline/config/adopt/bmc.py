"""How an adopted fencing device that speaks IPMI speaks to a virtual BMC, whatever its own one was content with."""

from __future__ import annotations

from fenceline.config.formats.cib.builder import add_pairs
from fenceline.config.formats.xml_tree import Element

USER = ("username", "login", "userid")
_PASSWORD = ("password", "passwd")
#: The version of the protocol, its port, its ciphers: ours speak IPMI 2.0 in one way.
_WAYS = ("lanplus", "interface", "cipher", "auth", "ipport", "privlvl", "hexadecimal_kg")


def speak(device: Element, is_plugin: bool) -> None:
    """Lets ``device``, an agent or a ``plugin`` of cluster-glue, log in as our BMCs want it; where the original has no
    user or no password, it gets one."""
    blocks = list(device.all("instance_attributes"))
    for block in blocks:
        block.children = [one for one in block.children if one.get("name") not in _WAYS]
    there = {one.get("name").removesuffix("_script") for block in blocks for one in block.children}
    ours = [("interface", "lanplus") if is_plugin else ("lanplus", "1")]
    if not there & set(USER):
        ours.append(("userid" if is_plugin else "username", "@bmc-user@"))
    if not there & set(_PASSWORD):
        ours.append(("passwd" if is_plugin else "password", "@bmc-password@"))
    add_pairs(device, "instance_attributes", ours, device.line)
