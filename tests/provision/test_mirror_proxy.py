"""The proxy reaches the mirror's archive, and nothing else. Everything runs in a network namespace of the test."""

from __future__ import annotations

import contextlib
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from fenceline.host.namespace import create_anonymous_namespace, entered_namespace
from fenceline.provision import mirror_proxy
from tests.fabrics import skip_unless

DEBIAN = "http://deb.debian.org/debian"


@pytest.fixture(scope="module")
def proxy():
    """Yield (a function that sends a request line and returns the reply, the requests that reached the mirror)."""
    skip_unless("ip")
    seen = []

    class Mirror(BaseHTTPRequestHandler):
        def do_GET(self):
            seen.append((self.path, self.headers["Authorization"]))
            self.send_response(404 if "missing" in self.path else 200)
            self.end_headers()
            self.wfile.write(b"content")

    def request(line):
        with socket.create_connection(("127.0.0.1", mirror_proxy.PORT), 10) as connection:
            connection.sendall(f"{line} HTTP/1.1\r\nHost: 127.0.0.1:8080\r\n\r\n".encode())
            return connection.makefile().read()

    namespace = create_anonymous_namespace()
    with contextlib.ExitStack() as stack, pytest.MonkeyPatch.context() as patch:
        patch.setenv("no_proxy", "*")
        stack.enter_context(entered_namespace(namespace))
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        executor = stack.enter_context(ThreadPoolExecutor(2))
        mirror = stack.enter_context(HTTPServer(("127.0.0.1", 8080), Mirror))
        executor.submit(mirror.serve_forever)
        stack.callback(mirror.shutdown)
        mirrors, sources = mirror_proxy.archives(
            ["deb [signed-by=/k] http://me:pw@127.0.0.1:8080/archive bookworm main"]
        )
        assert sources == f"deb {DEBIAN} bookworm main\n"
        listener = socket.create_server(("127.0.0.1", mirror_proxy.PORT))
        stack.enter_context(mirror_proxy.serving(listener, mirrors, executor))
        yield request, seen


def test_the_archive_comes_from_the_hosts_mirror(proxy):
    request, seen = proxy
    reply = request(f"GET {DEBIAN}/pool/main/a/a_1%2bdeb12~1_all.deb")
    assert reply.startswith("HTTP/1.0 200") and reply.endswith("content")
    assert seen[-1] == ("/archive/pool/main/a/a_1%2bdeb12~1_all.deb", "Basic bWU6cHc=")
    assert request(f"GET {DEBIAN}/dists/missing/InRelease").startswith("HTTP/1.0 404")


@pytest.mark.parametrize(
    "line",
    [
        "GET http://127.0.0.1:8080/archive/dists/bookworm/InRelease",
        "GET http://example.org/debian/dists/bookworm/InRelease",
        "GET http://deb.debian.org@127.0.0.1:8080/debian/dists/x",
        "GET /archive/dists/x",
        "GET file:///etc/passwd",
        f"GET {DEBIAN}-security/dists/x",  # the host has no such archive
        f"GET {DEBIAN}/private",
        f"GET {DEBIAN}/dists/../../private",
        f"GET {DEBIAN}/dists/%2e%2e/%2e%2e/private",
        f"GET {DEBIAN}/dists/x%2f..%2f..%2fprivate",
        f"GET {DEBIAN}/dists/x?redirect=http://example.org",
        f"POST {DEBIAN}/dists/x",
        "CONNECT 127.0.0.1:8080",
    ],
)
def test_nothing_else_is_reached(proxy, line):
    request, seen = proxy
    count = len(seen)
    assert request(line).split()[1] in ("403", "501") and len(seen) == count
