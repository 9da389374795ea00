"""The commands ``certificates``, ``scheduler`` and ``worker``, which set up a fleet.

A fleet is a set of hosts that share the jobs of a chaos campaign. Its scheduler and workers are those of Dask.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import platform
import signal
import socket
import sys
from typing import Any

from fenceline.cli.commands.cluster import log_progress
from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir
from fenceline.core.project import current_project


def certificates(args: argparse.Namespace) -> int:
    """Create the TLS certificates of a fleet."""
    from fenceline.chaos.workers.tls import CA_FILE, ROLES, create_certificates

    create_certificates(args.folder, args.days)
    print(f"created in {args.folder}; copy to each host only the files of its role:")
    for role in ROLES:
        print(f"  {role + ':':11}{CA_FILE} {role}.pem {role}.key")
    return 0


def scheduler(args: argparse.Namespace) -> int:
    """Run the scheduler of a fleet until Ctrl-C."""
    from fenceline.chaos.workers.fleet import distributed
    from fenceline.chaos.workers.tls import endpoint

    package = distributed()
    location = endpoint(args.address, args.certificates, "scheduler")

    async def serve() -> None:
        async with _without_http(package.Scheduler)(
            protocol=location.protocol,
            host=location.bracketed_host,
            port=location.port,
            security=location.security,
            dashboard=False,
        ) as server:
            await _until_stopped(server, f"scheduler at {server.address}")

    try:
        asyncio.run(serve())
    except (OSError, RuntimeError) as error:
        raise HostError(
            f"can't listen at {args.address}: {error.__cause__ or error}; name an address of this host and a free port"
        ) from error
    return 0


def worker(args: argparse.Namespace) -> int:
    """Run a scheduler's jobs until Ctrl-C. If the jobs arrive on standard input, run until that is closed."""
    from fenceline.chaos.workers.fleet import CLUSTER_RESOURCE, distributed, start_worker, stop_worker, unreachable
    from fenceline.chaos.workers.identity import identity
    from fenceline.chaos.workers.process import worker_command
    from fenceline.chaos.workers.ssh import STDIN
    from fenceline.chaos.workers.tls import endpoint
    from fenceline.report.history import NAME

    if args.scheduler == STDIN:
        return _serve_pipe()
    package = distributed()
    location = endpoint(args.scheduler, args.certificates, "worker")
    try:  # dask would end with a traceback
        socket.getaddrinfo(location.host, location.port)
    except (OSError, ValueError) as error:
        raise unreachable(args.scheduler, error) from error
    _prepare_host()
    start_worker(identity(), worker_command(args.driver, current_project().runs.parent / NAME), args.clusters)

    async def serve() -> None:
        # A worker listens too. Without TLS it must do so on loopback only.
        async with _without_http(package.Worker)(
            location.address,
            security=location.security,
            protocol=location.protocol,
            host=None if location.protocol == "tls" else location.bracketed_host,
            nthreads=args.clusters,
            resources={CLUSTER_RESOURCE: args.clusters},
            name=args.name or platform.node(),
            dashboard=False,
            death_timeout=args.timeout,
            local_directory=cache_dir() / "dask",
        ) as joined:
            await _until_stopped(joined, f"{joined.name}: {args.clusters} clusters at a time for {args.scheduler}")
            # leave first, so that the scheduler gives the running jobs to other workers
            await joined.close(executor_wait=False)

    try:
        asyncio.run(serve())
    except (OSError, RuntimeError, ValueError) as error:
        raise unreachable(args.scheduler, error) from error
    finally:
        stop_worker()
    return 0


def _serve_pipe() -> int:
    from fenceline.chaos.workers.identity import identity
    from fenceline.chaos.workers.ssh import serve

    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # other output must not mix with the answers
    _prepare_host()
    serve(identity(), sys.stdin, answers)
    return 0


def _prepare_host() -> None:
    from fenceline.cli.commands.chaos import reap_dead
    from fenceline.machines.doctor.host_info import HostInfo

    if HostInfo().image() is None:
        raise HostError("this host has no guest image: fenceline image build")
    reap_dead()  # the machines of an earlier worker that was killed


def _without_http(server_class: type) -> type:
    """Return a subclass of a dask server that opens no HTTP port.

    dask opens one without authentication even with ``dashboard=False``, and no option stops it.
    """

    class Server(server_class):
        def start_http_server(self, *args: Any, **kwargs: Any) -> None:
            pass

    return Server


async def _until_stopped(server: Any, greeting: str) -> None:
    """Print ``greeting``, then wait until ``server`` ends or the user stops it."""
    finished = asyncio.ensure_future(server.finished())
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, finished.cancel)
    log_progress(greeting)
    await asyncio.wait([finished])
