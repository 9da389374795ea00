"""Login parameters with which an adopted IPMI fence device reaches a virtual BMC."""

from __future__ import annotations

from fenceline.config.formats.cib.builder import add_pairs
from fenceline.config.formats.xml_tree import Element

USER_PARAMETERS = ("username", "login", "userid")
_PASSWORD_PARAMETERS = ("password", "passwd")
#: Protocol version, port and ciphers. The virtual BMCs support only IPMI 2.0, with fixed settings.
_PROTOCOL_PARAMETERS = ("lanplus", "interface", "cipher", "auth", "ipport", "privlvl", "hexadecimal_kg")


def use_virtual_bmc_login(device: Element, is_plugin: bool) -> list[str]:
    """Make ``device`` log in as the virtual BMCs require, and add a user and a password if it has none.

    ``is_plugin`` is true for a cluster-glue plugin, whose parameter names differ from those of fence-agents.
    ``@bmc-user@`` and ``@bmc-password@`` are placeholders, which are filled in when the cluster is built.

    Returns:
        The names of the user's and the password's parameter, if they were added.
    """
    blocks = list(device.all("instance_attributes"))
    for block in blocks:
        block.children = [pair for pair in block.children if pair.get("name") not in _PROTOCOL_PARAMETERS]
    present = {pair.get("name").removesuffix("_script") for block in blocks for pair in block.children}
    added = []
    if not present & set(USER_PARAMETERS):
        added.append(("userid" if is_plugin else "username", "@bmc-user@"))
    if not present & set(_PASSWORD_PARAMETERS):
        added.append(("passwd" if is_plugin else "password", "@bmc-password@"))
    protocol = ("interface", "lanplus") if is_plugin else ("lanplus", "1")
    add_pairs(device, "instance_attributes", [protocol, *added], device.line)
    return [name for name, _ in added]
