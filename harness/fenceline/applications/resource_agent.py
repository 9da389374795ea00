"""Generators of minimal OCF resource agents.

The agents do not source ocf-shellfuncs, which would cost more than their own work: a fork takes 15 ms in a User-Mode
Linux guest.
"""

from __future__ import annotations

from collections.abc import Mapping


def process_agent(
    name: str,
    description: str,
    start: str,
    parameters: Mapping[str, str],
    settings: str,
    functions: str = "",
    check: str = ":",
) -> str:
    """Return the script of an OCF agent for an application that is a single process.

    Args:
        name: The agent's name.
        description: The long description in its metadata.
        start: Shell code that starts the application, waits until it serves, and exits. It must end with ``;;``.
        parameters: {parameter name: its OCF type}.
        settings: Shell code that sets P to the path of the PID file.
        functions: Shell functions that ``start`` uses.
        check: A shell command that the monitor runs while the process ``$pid`` exists. It fails if that is unwell.
    """
    parameter_xml = "\n".join(
        f'<parameter name="{key}"><content type="{kind}"/></parameter>' for key, kind in parameters.items()
    )
    return f"""\
#!/bin/sh
{settings}\
alive() {{ read -r pid 2>/dev/null <$P && [ -d /proc/$pid ]; }}
{functions}\
case $1 in
start)
    alive && exit 0
{start}\
stop)
    alive || exit 0
    kill $pid; n=0
    while [ -d /proc/$pid ] && [ $n -lt 100 ]; do sleep 0.05; n=$((n+1)); done
    [ -d /proc/$pid ] && kill -9 $pid
    rm -f $P; exit 0 ;;
monitor|status) alive || exit 7; {check} ;;
meta-data)
    cat <<X
<?xml version="1.0"?>
<resource-agent name="{name}"><version>1.0</version>
<longdesc lang="en">{description}</longdesc><shortdesc lang="en">{name}</shortdesc>
<parameters>
{parameter_xml}
</parameters>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s" interval="2s"/><action name="meta-data" timeout="5s"/></actions>
</resource-agent>
X
    exit 0 ;;
*) exit 3 ;;
esac
"""


def prepare_agent() -> str:
    """Return an agent for one-time setup. Stopping it undoes nothing.

    On start it runs the command in its parameter ``run``, unless the path in its parameter ``creates`` exists.
    """
    return """\
#!/bin/sh
S=$OCF_RESKEY_state
case $1 in
start)
    [ -e "$OCF_RESKEY_creates" ] ||
        sh -c "$OCF_RESKEY_run" </dev/null >>/var/log/fenceline-prepare.log 2>&1 || exit 1
    : >"$S"; exit 0 ;;
stop) rm -f "$S"; exit 0 ;;
monitor|status) [ -e "$S" ] && exit 0; exit 7 ;;
meta-data)
    cat <<X
<?xml version="1.0"?>
<resource-agent name="prepare"><version>1.0</version>
<longdesc lang="en">What is done once on a disk</longdesc><shortdesc lang="en">prepare</shortdesc>
<parameters>
<parameter name="creates"><content type="string"/></parameter>
<parameter name="run"><content type="string"/></parameter>
<parameter name="state"><content type="string"/></parameter>
</parameters>
<actions><action name="start" timeout="120s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/><action name="meta-data" timeout="5s"/></actions>
</resource-agent>
X
    exit 0 ;;
*) exit 3 ;;
esac
"""
