"""A container as a cluster resource. It has its own root, PID, UTS and mount namespaces, and the node's network.

The container runs ``ledger``, Fenceline's small server that appends its clients' records to a file. Its root is a
directory on a file system that all nodes mount, so any node can start it. It uses the node's /usr, read-only. The
guests need no container engine, only unshare(1).
"""

from __future__ import annotations

from fenceline.applications.ledger import FILE, PROGRAM, PROGRAM_SOURCE
from fenceline.applications.resource_agent import process_agent
from fenceline.guest.seed import SeedDisk
from fenceline.model.topology import Service

AGENT = "ocf:fenceline:container"
_ENTRYPOINT = f"""\
#!/bin/sh -e
R=$1
mount --make-rprivate /
mount --bind /usr $R/usr
mount -o remount,bind,ro $R/usr
mount -t tmpfs run $R/run
mount -t proc proc $R/proc
mount --bind /dev $R/dev
exec chroot $R python3 -S {PROGRAM} /data/{FILE} "$2" /run/ledger.pid "$3" 0
"""
_SETTINGS = """\
P=/run/fenceline-container-${OCF_RESOURCE_INSTANCE:-x}.pid
R=$OCF_RESKEY_root
"""
_START = """\
    mkdir -p $R/usr $R/proc $R/dev $R/run $R/data || exit 1
    for d in bin sbin lib lib64; do [ -e $R/$d ] || ln -s usr/$d $R/$d; done
    # whoever kills the first process kills all: it is their init
    setsid unshare --mount --pid --uts --ipc --fork --kill-child=KILL sh /usr/lib/fenceline/container.sh \\
        $R "$OCF_RESKEY_port" "$OCF_RESKEY_sync" </dev/null >>/var/log/fenceline-container.log 2>&1 &
    echo $! >$P; n=0
    while [ -d /proc/$! ] && [ $n -lt 300 ]; do
        for c in $(pgrep -P $!); do ready $c && exit 0; done
        sleep 0.05; n=$((n+1))
    done
    exit 1 ;;
"""
_SCRIPT = process_agent(
    "container",
    "A container with Fenceline's ledger",
    _START,
    {"root": "string", "port": "integer", "sync": "integer"},
    _SETTINGS,
    "ready() { [ -s /proc/$1/root/run/ledger.pid ] 2>/dev/null; }\n",
)


def is_container(service: Service) -> bool:
    """Return whether the application of ``service`` runs in a container."""
    return service.daemon is not None and service.daemon.agent == AGENT


def seed_container(seed: SeedDisk, service: Service) -> None:
    """Add to ``seed`` the files that run the container of ``service``, if it has one."""
    if is_container(service):
        seed.add(PROGRAM, PROGRAM_SOURCE.read_text(), 0o755)
        seed.add("/usr/lib/fenceline/container.sh", _ENTRYPOINT, 0o755)
        seed.add("/usr/lib/ocf/resource.d/fenceline/container", _SCRIPT, 0o755)


def parameters(service: Service) -> dict[str, str]:
    """Return the parameters of the container's resource agent."""
    daemon = service.builtin_daemon
    return {
        "root": daemon.document_root or service.required_filesystem.mountpoint,
        "port": str(daemon.port),
        "sync": str(int(daemon.sync)),
    }
