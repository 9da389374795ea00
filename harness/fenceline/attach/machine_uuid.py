"""The UUID that a machine's firmware and its BMC both report."""

from __future__ import annotations

import re
import uuid

#: Firmware on which nobody has set a UUID: AMI's default, two from sample code, and Dell's without a service tag.
_PLACEHOLDERS = (
    "03000200-0400-0500-0006-000700080009",
    "12345678-1234-5678-90ab-cddeefaabbcc",
    "00112233-4455-6677-8899-aabbccddeeff",
    "4c4c4544-0000-2010-8020-80c04f202020",
)
#: SMBIOS reserves all 00 and all FF for "not present" (DSP0134, 7.2.1). Other fillers repeat a few bytes too.
_MIN_DISTINCT_BYTES = 5


def normalized_uuid(text: str) -> bytes | None:
    """Return a form of the UUID in the hexadecimal ``text`` that is the same in every byte order.

    Returns:
        None if ``text`` is no UUID, or one that many machines have.
    """
    digits = re.sub(r"[\s-]", "", text)
    if not re.fullmatch(r"[0-9a-fA-F]{32}", digits):
        return None
    orders = _byte_orders(bytes.fromhex(digits))
    is_placeholder = any(uuid.UUID(each).bytes in orders for each in _PLACEHOLDERS)
    if is_placeholder or len(set(bytes.fromhex(digits))) < _MIN_DISTINCT_BYTES:
        return None
    return min(orders)


def _byte_orders(raw: bytes) -> set[bytes]:
    """Return all that ``raw`` becomes in any series of conversions between the three byte orders.

    RFC 4122 begins with the most significant byte. SMBIOS 2.6 and later reverse each of the first three fields
    (DSP0134, 7.2.1), and IPMI reverses all 16 bytes (IPMI 2.0, 20.8). Real BMCs use any of the three.
    """
    orders = {raw}
    while True:
        more = {each[::-1] for each in orders} | {uuid.UUID(bytes=each).bytes_le for each in orders}
        if more <= orders:
            return orders
        orders |= more
