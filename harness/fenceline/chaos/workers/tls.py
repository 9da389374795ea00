"""Mutual TLS for a fleet (workers on several hosts under a dask scheduler). Only loopback may do without it.

dask runs the code that a peer sends, so every port of a fleet must authenticate its peers
(https://distributed.dask.org/en/stable/tls.html).
"""

from __future__ import annotations

import ipaddress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Literal
from urllib.parse import urlsplit

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from fenceline.core.errors import FencelineError
from fenceline.core.paths import create_file

Role = Literal["scheduler", "worker", "client"]
ROLES: tuple[Role, ...] = ("scheduler", "worker", "client")
CA_FILE = "ca.pem"
_DEFAULT_PORT = 8786  # dask's
_CERTIFICATES_OPTION = "--certificates DIR (pytest: --fenceline-certificates=DIR)"
_CREATE_COMMAND = "fenceline fleet certificates DIR"


class FleetSecurityError(FencelineError):
    """The address of a fleet needs TLS, or its certificates are unusable."""

    status = 2


@dataclass(frozen=True)
class Endpoint:
    """A validated scheduler address, and the TLS settings (``distributed.Security``) of this process."""

    protocol: Literal["tcp", "tls"]
    host: str
    port: int
    security: Any

    @property
    def bracketed_host(self) -> str:
        """The host as it is written in an address."""
        return f"[{self.host}]" if ":" in self.host else self.host

    @property
    def address(self) -> str:
        """The address as dask takes it."""
        return f"{self.protocol}://{self.bracketed_host}:{self.port}"


def endpoint(address: str, certificates: Path | None, role: Role) -> Endpoint:
    """Check a scheduler's address and load the certificate of ``role``. No connection is made.

    Args:
        address: ``tls://HOST[:PORT]``, or ``tcp://HOST[:PORT]`` if HOST is ``localhost`` or a loopback IP address.
        certificates: A folder with ``ca.pem``, ``ROLE.pem`` and ``ROLE.key``. Required for ``tls://``.
        role: Whether this process is the scheduler, a worker or a client.

    Raises:
        FleetSecurityError: If the address is malformed or unprotected, or the certificates are missing or unusable.
    """
    from distributed import Security

    try:
        parts = urlsplit(address)
        # a name could resolve to another host
        host = "127.0.0.1" if parts.hostname == "localhost" else parts.hostname
        port = _DEFAULT_PORT if parts.port is None else parts.port
        if parts.scheme not in ("tcp", "tls") or not host:
            raise ValueError("no protocol or no host")
    except ValueError:
        raise FleetSecurityError(f"{address!r} is not a scheduler's address: write tls://HOST:PORT") from None
    if parts.scheme == "tls":
        if certificates is None:
            raise FleetSecurityError(
                f"{address} needs TLS certificates: create them with `{_CREATE_COMMAND}`, "
                f"and pass {_CERTIFICATES_OPTION}"
            )
        return Endpoint("tls", host, port, _security(certificates, role))
    if certificates is not None or not _is_loopback(host):
        raise FleetSecurityError(
            f"{address} has no TLS, so anyone who can reach it could run commands on the fleet; tcp:// is only for a "
            f"loopback address without certificates. Use tls:// with {_CERTIFICATES_OPTION}; "
            f"`{_CREATE_COMMAND}` creates them"
        )
    return Endpoint("tcp", host, port, Security(require_encryption=False))


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def _security(folder: Path, role: Role) -> Any:
    from distributed import Security

    ca, certificate, key = (folder.absolute() / name for name in (CA_FILE, f"{role}.pem", f"{role}.key"))
    security = Security(
        require_encryption=True,
        tls_ca_file=str(ca),
        **{f"tls_{role}_cert": str(certificate), f"tls_{role}_key": str(key)},
    )
    try:
        security.get_connection_args(role)
        expiry = x509.load_pem_x509_certificate(certificate.read_bytes()).not_valid_after_utc
    except (OSError, ValueError) as error:
        raise FleetSecurityError(
            f"{folder}: a {role} needs {CA_FILE}, {certificate.name} and {key.name}, as "
            f"`{_CREATE_COMMAND}` creates them: {error}"
        ) from error
    if expiry < datetime.now(UTC):
        raise FleetSecurityError(
            f"{certificate} expired on {expiry:%Y-%m-%d}: create new ones with `{_CREATE_COMMAND}`"
        )
    return security


def create_certificates(folder: Path, days: int) -> None:
    """Create ``ca.pem`` and, for each role, ``ROLE.pem`` and ``ROLE.key`` (mode 0600) in ``folder``.

    The authority's own key is never written, so nobody can add a certificate later.

    Args:
        folder: A new or empty folder.
        days: How long the certificates are valid.

    Raises:
        FleetSecurityError: If ``folder`` is not empty, or ``days`` is more than a hundred years.
        OSError: If a file cannot be written.
    """
    if days > 36500:
        raise FleetSecurityError(f"--days {days}: at most 36500")
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    if any(folder.iterdir()):
        raise FleetSecurityError(f"{folder} is not empty, and keys are never overwritten: name a new folder")
    now = datetime.now(UTC)
    ca_key = ec.generate_private_key(ec.SECP256R1())

    def name(role: str) -> x509.Name:
        return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, f"Fenceline fleet {role}")])

    def certificate(role: str, key: ec.EllipticCurvePrivateKey) -> bytes:
        # valid since yesterday: the clocks of a fleet's hosts may differ
        builder = x509.CertificateBuilder(
            name("CA"),
            name(role),
            key.public_key(),
            x509.random_serial_number(),
            now - timedelta(days=1),
            now + timedelta(days=days),
        )
        builder = builder.add_extension(x509.BasicConstraints(ca=key is ca_key, path_length=None), critical=True)
        return builder.sign(ca_key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)

    create_file(folder, ".gitignore", "*\n")
    create_file(folder, CA_FILE, certificate("CA", ca_key))
    for role in ROLES:
        key = ec.generate_private_key(ec.SECP256R1())
        create_file(folder, f"{role}.pem", certificate(role, key))
        create_file(
            folder,
            f"{role}.key",
            key.private_bytes(
                serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
            ),
            0o600,
        )
