"""The subset of SNMP (RFC 1157, RFC 3416) that a power distribution unit needs: get, get-next and set.

It supports versions 1 and 2c. The functions do no I/O. A device is represented by a table of values by OID; see
``respond``. Messages are BER-encoded, as nested tag-length-value (TLV) elements.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

Oid = tuple[int, ...]
#: An integer, an octet string or an OID.
Value = int | bytes | Oid

_INTEGER, _OCTETS, _NULL, _OID, _SEQUENCE = 0x02, 0x04, 0x05, 0x06, 0x30  # BER tags
_GET, _GET_NEXT, _RESPONSE, _SET = 0xA0, 0xA1, 0xA2, 0xA3  # message types
_NO_SUCH_NAME, _BAD_VALUE = 2, 3  # error statuses
_NO_SUCH_OBJECT, _END_OF_VIEW = b"\x80\x00", b"\x82\x00"  # encoded values by which version 2c reports a missing OID


def respond(
    packet: bytes, community: str, table: Mapping[Oid, Value], on_set: Callable[[Oid, int], bool]
) -> bytes | None:
    """Return the response to ``packet``, or None if it is not a request or has the wrong ``community``.

    ``on_set`` is called with each OID and value to set, and returns whether the value is accepted.
    """
    try:
        version, sent_community, kind, request_id, bindings = _decode_message(packet)
    except (ValueError, IndexError, KeyError):
        return None
    if sent_community != community.encode() or kind not in (_GET, _GET_NEXT, _SET):
        return None
    oids = sorted(table)
    is_version_1 = version == 0
    results = []
    error_status = error_index = 0
    for index, (requested_oid, value) in enumerate(bindings, 1):
        if kind == _GET_NEXT:
            oid = next((candidate for candidate in oids if candidate > requested_oid), requested_oid)
            is_known = oid != requested_oid
        else:
            oid = requested_oid
            is_known = oid in table
        if not is_known and is_version_1:
            if not error_status:
                error_status, error_index = _NO_SUCH_NAME, index
            results.append((oid, _tlv(_NULL, b"")))
        elif not is_known:
            results.append((oid, _END_OF_VIEW if kind == _GET_NEXT else _NO_SUCH_OBJECT))
        elif kind == _SET:
            if not (isinstance(value, int) and on_set(oid, value)):
                error_status, error_index = _BAD_VALUE, index
            results.append((oid, _encode_value(value)))
        else:
            results.append((oid, _encode_value(table[oid])))
    if error_status:  # an error response repeats the request's values
        results = [(oid, _encode_value(value)) for oid, value in bindings]
    pairs = b"".join(_tlv(_SEQUENCE, _encode_value(oid) + value) for oid, value in results)
    body = _encode_value(request_id) + _encode_value(error_status) + _encode_value(error_index) + _tlv(_SEQUENCE, pairs)
    return _tlv(_SEQUENCE, _encode_value(version) + _tlv(_OCTETS, sent_community) + _tlv(_RESPONSE, body))


def encode_request(request_id: int, community: str, name: Oid, value: int | None = None) -> bytes:
    """Return a version 1 request that gets ``name``, or sets it to ``value``."""
    pair = _tlv(_SEQUENCE, _encode_value(name) + (_tlv(_NULL, b"") if value is None else _encode_value(value)))
    body = _encode_value(request_id) + _encode_value(0) + _encode_value(0) + _tlv(_SEQUENCE, pair)
    kind = _GET if value is None else _SET
    return _tlv(_SEQUENCE, _encode_value(0) + _tlv(_OCTETS, community.encode()) + _tlv(kind, body))


def first_value(packet: bytes) -> Value | None:
    """Return the first value in a response.

    Raises:
        ValueError: If ``packet`` is not an SNMP response.
    """
    try:
        _, _, kind, _, pairs = _decode_message(packet)
        if kind != _RESPONSE:
            raise ValueError("not an answer")
        return pairs[0][1]
    except (IndexError, KeyError) as error:
        raise ValueError(f"not SNMP: {packet[:20]!r}") from error


def _decode_message(packet: bytes) -> tuple[int, bytes, int, int, list[tuple[Oid, Value | None]]]:
    """Return (version, community, message type, request id, variable bindings)."""
    _, message, _ = _read_tlv(packet, 0, _SEQUENCE)
    _, version, offset = _read_tlv(message, 0, _INTEGER)
    _, community, offset = _read_tlv(message, offset, _OCTETS)
    kind, body, _ = _read_tlv(message, offset)
    _, request_id, offset = _read_tlv(body, 0, _INTEGER)
    for _ in range(2):  # the error status and the error index
        _, _, offset = _read_tlv(body, offset, _INTEGER)
    _, pairs, _ = _read_tlv(body, offset, _SEQUENCE)
    bindings, offset = [], 0
    while offset < len(pairs):
        _, pair, offset = _read_tlv(pairs, offset, _SEQUENCE)
        _, name, value_offset = _read_tlv(pair, 0, _OID)
        tag, value, _ = _read_tlv(pair, value_offset)
        bindings.append((_decode_oid(name), _decode_value(tag, value)))
    return int.from_bytes(version, "big"), community, kind, int.from_bytes(request_id, "big", signed=True), bindings


def _decode_value(tag: int, raw: bytes) -> Value | None:
    """Return the value that ``raw`` encodes, or None if its type is not supported."""
    if tag == _INTEGER:
        return int.from_bytes(raw, "big", signed=True)
    if tag == _OCTETS:
        return bytes(raw)
    return _decode_oid(raw) if tag == _OID else None


def _read_tlv(data: bytes, offset: int, expected_tag: int | None = None) -> tuple[int, bytes, int]:
    """Return (tag, content, offset of the next element) for the element at ``offset``."""
    tag, length = data[offset], data[offset + 1]
    offset += 2
    if length & 0x80:
        count = length & 0x7F
        length = int.from_bytes(data[offset : offset + count], "big")
        offset += count
    if offset + length > len(data) or (expected_tag is not None and tag != expected_tag):
        raise ValueError("truncated element or unexpected tag")
    return tag, data[offset : offset + length], offset + length


def _decode_oid(raw: bytes) -> Oid:
    # The first byte holds two numbers. Each later number has 7 bits per byte, and the high bit means "more follow".
    numbers, number = [raw[0] // 40, raw[0] % 40], 0
    for byte in raw[1:]:
        number = number << 7 | byte & 0x7F
        if not byte & 0x80:
            numbers.append(number)
            number = 0
    return tuple(numbers)


def _encode_value(value: Value | None) -> bytes:
    if value is None:
        return _tlv(_NULL, b"")
    if isinstance(value, int):
        return _tlv(_INTEGER, value.to_bytes(value.bit_length() // 8 + 1, "big", signed=True))
    if isinstance(value, bytes):
        return _tlv(_OCTETS, value)
    raw = bytes([value[0] * 40 + value[1]])
    for number in value[2:]:
        encoded_number = bytes([number & 0x7F])
        while number := number >> 7:
            encoded_number = bytes([number & 0x7F | 0x80]) + encoded_number
        raw += encoded_number
    return _tlv(_OID, raw)


def _tlv(tag: int, content: bytes) -> bytes:
    size = len(content)
    if size < 0x80:
        return bytes([tag, size]) + content
    raw = size.to_bytes((size.bit_length() + 7) // 8, "big")
    return bytes([tag, 0x80 | len(raw)]) + raw + content
