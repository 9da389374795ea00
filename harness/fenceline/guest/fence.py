#!/usr/bin/python3
"""/usr/sbin/fence_fenceline in the guest: one fence agent for all nodes, which selects the node by plug.

It is for tools that configure a single fence device (cts-lab, Ansible roles, a cluster's own scripts).
/etc/fenceline/bmcs.json maps each plug to its BMC's address and credentials. The stock fence_ipmilan sends the request.
"""

import json
import subprocess
import sys

BMCS = "/etc/fenceline/bmcs.json"
AGENT = "/usr/sbin/fence_ipmilan"
FORWARDED_ACTIONS = ("on", "off", "reboot", "status")
OPTION_NAMES = {"-o": "action", "--action": "action", "-n": "plug", "--plug": "plug"}
METADATA = """<?xml version="1.0" ?>
<resource-agent name="fence_fenceline" shortdesc="Fenceline's fencing agent for all nodes">
<longdesc>Switches a node's power by its BMC, which it finds by the node's name.</longdesc>
<vendor-url></vendor-url>
<parameters>
<parameter name="action" unique="0" required="1"><getopt mixed="-o, --action=[action]"/>
<content type="string" default="reboot"/><shortdesc lang="en">Fencing action</shortdesc></parameter>
<parameter name="plug" unique="0" required="0" obsoletes="port"><getopt mixed="-n, --plug=[name]"/>
<content type="string"/><shortdesc lang="en">The node's name</shortdesc></parameter>
<parameter name="port" unique="0" required="0" deprecated="1"><getopt mixed="-n, --plug=[name]"/>
<content type="string"/><shortdesc lang="en">The node's name</shortdesc></parameter>
</parameters>
<actions>
<action name="on" automatic="0"/><action name="off"/><action name="reboot"/><action name="status"/>
<action name="list"/><action name="list-status"/><action name="monitor"/><action name="metadata"/>
<action name="validate-all"/>
</actions>
</resource-agent>
"""


def read_options(arguments, lines):
    """Return the options from the command line or, if that is empty, from NAME=VALUE ``lines`` on stdin."""
    options = {}
    remaining = list(arguments)
    while remaining:
        name, separator, value = remaining.pop(0).partition("=")
        if name not in OPTION_NAMES:
            sys.exit("fence_fenceline: unknown option " + name)
        options[OPTION_NAMES[name]] = value if separator else remaining.pop(0) if remaining else ""
    if not arguments:
        for line in lines:
            name, separator, value = line.strip().partition("=")
            if separator and not line.startswith("#"):
                options[name] = value
    return options


def run_fence_ipmilan(bmc, action):
    """Run fence_ipmilan for one BMC, and return its exit status."""
    parameters = {
        "ip": bmc["address"],
        "ipport": bmc["port"],
        "username": bmc["user"],
        "password": bmc["password"],
        "lanplus": 1,
        "power_wait": 0,
        "action": action,
    }
    text = "".join(f"{name}={value}\n" for name, value in parameters.items())
    return subprocess.run([AGENT], input=text.encode(), check=False).returncode


def main(arguments, lines):
    options = read_options(arguments, lines)
    action = options.get("action") or options.get("option") or "reboot"
    if action in ("metadata", "meta-data"):
        print(METADATA)
        return 0
    with open(BMCS) as file:
        bmcs = json.load(file)
    if action == "list":
        for node in bmcs:
            print(f"{node},{node}")
        return 0
    if action == "list-status":
        state_by_status = {0: "on", 2: "off"}
        for node, bmc in bmcs.items():
            print(f"{node},,{state_by_status.get(run_fence_ipmilan(bmc, 'status'), 'unknown')}")
        return 0
    if action in ("monitor", "validate-all"):
        return 0 if bmcs else 1
    plug = options.get("plug") or options.get("port") or options.get("nodename")
    if action not in FORWARDED_ACTIONS or plug not in bmcs:
        print(
            f"fence_fenceline: {action} of {plug!r}: the actions are {', '.join(FORWARDED_ACTIONS)}; the nodes are "
            f"{', '.join(bmcs)}",
            file=sys.stderr,
        )
        return 1
    return run_fence_ipmilan(bmcs[plug], action)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], sys.stdin))
