"""Prints the UUID of the machine that a BMC switches, in hexadecimal. It only reads.

The standard input has one line NAME=VALUE for each parameter of the fence device, and for ``protocol`` (ipmi or
redfish). It reaches the BMC as fence_ipmilan or fence_redfish would. On failure it prints the reason, and exits with 1.
"""

import base64
import http.client
import json
import os
import re
import ssl
import subprocess
import sys
from urllib.parse import urlsplit

TIMEOUT_S = 10
MAX_BYTES = 1 << 20
MAX_REDIRECTS = 3
#: {parameter of the fence device: option of ipmitool}
IPMI_OPTIONS = {
    "ip": "-H",
    "ipport": "-p",
    "target": "-t",
    "username": "-U",
    "auth": "-A",
    "cipher": "-C",
    "privlvl": "-L",
    "hexadecimal_kg": "-y",
}
GET_SYSTEM_GUID = ["raw", "0x06", "0x37"]  # IPMI 2.0, 22.14


def is_true(text):
    return text.lower() in ("1", "yes", "on", "true")


def ipmi_uuid(device):
    command = ["ipmitool", "-I", "lanplus" if is_true(device.get("lanplus", "")) else "lan", "-E", "-R", "2"]
    for name, option in IPMI_OPTIONS.items():
        if device.get(name):
            command += [option, device[name]]
    password = device.get("password", "")
    result = subprocess.run(  # noqa: UP022 (Python 3.6)
        command + GET_SYSTEM_GUID,
        env=dict(os.environ, IPMITOOL_PASSWORD=password, IPMI_PASSWORD=password),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        timeout=2 * TIMEOUT_S,
    )
    if result.returncode:
        raise ValueError(result.stderr.decode(errors="replace").strip().rpartition("\n")[2])
    return result.stdout.decode()


def redfish_uuid(device):
    path = device.get("systems_uri")
    if not path:
        root = redfish_get(device, device.get("redfish_uri", "/redfish/v1"))
        systems = redfish_get(device, root["Systems"]["@odata.id"])["Members"]
        if len(systems) != 1:
            raise ValueError(f"it has {len(systems)} systems, and the device has no systems_uri")
        path = systems[0]["@odata.id"]
    return redfish_get(device, path)["UUID"] or ""


def redfish_get(device, path):
    host, port = device["ip"], device.get("ipport", "443")
    if host.count(":") == 1:
        host, port = host.split(":")
    context = ssl.create_default_context()
    if is_true(device.get("ssl_insecure", "")):
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    login = base64.b64encode(f"{device.get('username', '')}:{device.get('password', '')}".encode()).decode()
    for _ in range(MAX_REDIRECTS):
        connection = http.client.HTTPSConnection(host.strip("[]"), int(port), timeout=TIMEOUT_S, context=context)
        connection.request("GET", path, headers={"Authorization": "Basic " + login, "Accept": "application/json"})
        response = connection.getresponse()
        if response.status == 200:
            return json.loads(response.read(MAX_BYTES).decode())
        if not response.getheader("Location"):
            break
        path = urlsplit(response.getheader("Location")).path  # the login goes to no other host
    raise ValueError(f"GET {path} has the status {response.status}")


def main():
    device = dict(line.rstrip("\n").split("=", 1) for line in sys.stdin)
    try:
        text = ipmi_uuid(device) if device["protocol"] == "ipmi" else redfish_uuid(device)
    except subprocess.TimeoutExpired:  # its text has the command, and so the key
        sys.exit("no answer")
    except (OSError, ValueError, LookupError, TypeError, http.client.HTTPException) as error:
        sys.exit(f"{type(error).__name__}: {error}")
    print(re.sub(r"[\s-]", "", str(text)))


if __name__ == "__main__":
    main()
