#!/usr/bin/python3
"""Runs in the guest as /usr/sbin/fence_fenceline: one fencing agent for all nodes of the cluster, by plug.

For tools that configure a single device (cts-lab, Ansible roles, a cluster's own scripts): which BMC a plug means, and
how it is spoken to, stands in /etc/fenceline/bmcs.json; the BMC is asked by the stock fence_ipmilan.
"""

import json
import subprocess
import sys

BMCS = "/etc/fenceline/bmcs.json"
AGENT = "/usr/sbin/fence_ipmilan"
PASSED_ON = ("on", "off", "reboot", "status")
LETTERS = {"-o": "action", "--action": "action", "-n": "plug", "--plug": "plug"}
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
    """What it is told: by options on the command line, or else by NAME=VALUE on stdin."""
    found = {}
    words = list(arguments)
    while words:
        name, given, value = words.pop(0).partition("=")
        if name not in LETTERS:
            sys.exit("fence_fenceline: unknown option " + name)
        found[LETTERS[name]] = value if given else words.pop(0) if words else ""
    if not arguments:
        for line in lines:
            name, given, value = line.strip().partition("=")
            if given and not line.startswith("#"):
                found[name] = value
    return found


def ask(bmc, action):
    """The exit status of fence_ipmilan for one BMC."""
    told = {"ip": bmc["address"], "ipport": bmc["port"], "username": bmc["user"], "password": bmc["password"],
            "lanplus": 1, "power_wait": 0, "action": action}
    text = "".join(f"{name}={value}\n" for name, value in told.items())
    return subprocess.run([AGENT], input=text.encode(), check=False).returncode


def main(arguments, lines):
    options = read_options(arguments, lines)
    action = options.get("action") or options.get("option") or "reboot"
    if action in ("metadata", "meta-data"):
        print(METADATA)
        return 0
    with open(BMCS) as text:
        bmcs = json.load(text)
    if action == "list":
        for node in bmcs:
            print(f"{node},{node}")
        return 0
    if action == "list-status":
        words = {0: "on", 2: "off"}
        for node, bmc in bmcs.items():
            print(f"{node},,{words.get(ask(bmc, 'status'), 'unknown')}")
        return 0
    if action in ("monitor", "validate-all"):
        return 0 if bmcs else 1
    plug = options.get("plug") or options.get("port") or options.get("nodename")
    if action not in PASSED_ON or plug not in bmcs:
        print(f"fence_fenceline: {action} of {plug!r}: there are {', '.join(PASSED_ON)} of {', '.join(bmcs)}",
              file=sys.stderr)
        return 1
    return ask(bmcs[plug], action)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], sys.stdin))
