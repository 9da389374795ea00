"""An HTTP proxy through which blank machines reach the host's Debian mirror, and nothing else.

The machines know only Debian's own addresses, so their disks contain neither the mirror's name nor its password.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import re
import shutil
import socket
import socketserver
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Executor
from http.server import BaseHTTPRequestHandler
from urllib.parse import unquote, urlsplit

from fenceline.machines.image.apt import DEFAULT_MIRROR, host_proxies, parse_sources, without_password

PORT = 3142  # that of apt-cacher
_TIMEOUT_S = 60
#: A path in an archive: no query, no empty name, and no name that starts with a dot, such as "..".
_PATH = r"(?:dists|pool)(?:/(?:[\w+~:-]|%(?:2b|7e|3a))(?:[\w.+~:-]|%(?:2b|7e|3a))*)+"
_REQUEST = re.compile(rf"(http://[\w.]+/[\w-]+)/({_PATH})", re.IGNORECASE | re.ASCII)
_SECURITY_ARCHIVE = f"{DEFAULT_MIRROR}-security"
#: The hosts for which apt uses the proxy.
HOSTS = ("deb.debian.org", "security.debian.org")
_NO_PROXY = ("DIRECT", "false")  # apt-transport-http(1)
_ALIASES = {"http://security.debian.org/debian-security": _SECURITY_ARCHIVE}


def archives(host_lines: Sequence[str]) -> tuple[dict[str, str], str]:
    """Return {a machine's address of an archive: the host's}, and the machine's sources.list, for the host's lines."""
    mirrors, text = {}, ""
    for source in parse_sources("\n".join(host_lines)):
        address = _SECURITY_ARCHIVE if source.suites[0].endswith("-security") else DEFAULT_MIRROR
        mirrors[address] = source.uri
        text += f"deb {address} {source.suites[0]} main\n"
    return mirrors, text


class _Handler(BaseHTTPRequestHandler):
    """Answers GET. Every other method, including CONNECT, gets the status 501."""

    server: _Server
    timeout = _TIMEOUT_S

    def do_GET(self) -> None:
        match = _REQUEST.fullmatch(self.path)
        mirror = self.server.mirrors.get(_ALIASES.get(match[1], match[1])) if match else None
        if match is None or mirror is None:
            self.send_error(403, "Fenceline allows only Debian's archive")
            return
        request = urllib.request.Request(f"{without_password(mirror)}/{match[2]}")
        if login := urlsplit(mirror).netloc.rpartition("@")[0]:
            request.add_unredirected_header(
                "Authorization", f"Basic {base64.b64encode(unquote(login).encode()).decode()}"
            )
        try:
            response = self.server.opener.open(request, timeout=_TIMEOUT_S)
        except urllib.error.HTTPError as error:
            error.close()
            self.send_error(error.code)
        except (OSError, http.client.HTTPException) as error:
            is_missing = isinstance(getattr(error, "reason", None), FileNotFoundError)  # in a mirror on the host's disk
            self.send_error(*((404,) if is_missing else (502, "The host's Debian mirror does not answer")))
        else:
            with response:
                self.send_response(200)
                for name in filter(response.headers.get, ("Content-Length", "Last-Modified")):
                    self.send_header(name, response.headers[name])
                self.end_headers()
                shutil.copyfileobj(response, self.wfile)

    def log_message(self, format: str, *args: object) -> None:
        """Log nothing: apt reports what failed."""


class _Server(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, listener: socket.socket, mirrors: Mapping[str, str]) -> None:
        super().__init__(listener.getsockname(), _Handler, bind_and_activate=False)
        self.socket.close()
        self.socket, self.mirrors = listener, mirrors
        proxies = {
            scheme: url
            for scheme, url in (urllib.request.getproxies() | host_proxies()).items()
            if url not in _NO_PROXY
        }
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler(proxies))

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore a broken connection: apt tries again, or reports it."""


@contextlib.contextmanager
def serving(listener: socket.socket, mirrors: Mapping[str, str], executor: Executor) -> Iterator[None]:
    """Serve the bound socket ``listener`` during the block, in the network of the thread of ``executor``."""
    listener.listen()
    with _Server(listener, mirrors) as server:
        executor.submit(lambda: threading.Thread(target=server.serve_forever, daemon=True).start()).result()
        try:
            yield
        finally:
            server.shutdown()
