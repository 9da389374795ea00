"""The client's side of SCRAM-SHA-256 without channel binding (RFC 5802 and RFC 7677)."""

from __future__ import annotations

import base64
import hashlib
import hmac
import unicodedata
from functools import lru_cache

#: The server chooses the number of iterations, and is untrusted. PostgreSQL's default is 4096.
_MAX_ITERATIONS = 1_000_000


@lru_cache(maxsize=16)
def _salted_password(password: str, salt: bytes, iterations: int) -> bytes:
    return hashlib.pbkdf2_hmac("sha256", unicodedata.normalize("NFKC", password).encode(), salt, iterations)


def final_message(password: str, client_first_bare: bytes, server_first: bytes) -> bytes:
    """Return the client-final-message, with the proof of ``password``.

    Raises:
        ValueError: If ``server_first`` is malformed.
    """
    fields = {field[:2]: field[2:] for field in server_first.split(b",")}
    if not fields.keys() >= {b"r=", b"s=", b"i="} or not 0 < int(fields[b"i="]) <= _MAX_ITERATIONS:
        raise ValueError(f"not a challenge of SCRAM: {server_first[:80]!r}")
    salted = _salted_password(password, base64.b64decode(fields[b"s="]), int(fields[b"i="]))
    key, without_proof = hmac.digest(salted, b"Client Key", "sha256"), b"c=biws,r=" + fields[b"r="]
    exchange = b",".join((client_first_bare, server_first, without_proof))
    signature = hmac.digest(hashlib.sha256(key).digest(), exchange, "sha256")
    return without_proof + b",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
