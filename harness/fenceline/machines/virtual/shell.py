#!/usr/bin/python3
"""Runs inside a simulated machine, and executes the commands that arrive over a console, one JSON object per line.

A request is {"id", "command", "input"}. Its reply {"id", "status", "out", "err"} is sent when the command ends. At
start-up the program sends {"id": 0}. It needs only the standard library.
"""

import base64
import json
import os
import subprocess
import sys
import threading
import tty

DEVICE = "/dev/hvc1"
#: Root's environment after a login, as set by sshd and Debian's /etc/login.defs.
ENVIRONMENT = {
    "HOME": "/root",
    "USER": "root",
    "LOGNAME": "root",
    "SHELL": "/bin/bash",
    "LANG": "C.UTF-8",
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
}


class Shell:
    """Serves the terminal ``fd``."""

    def __init__(self, fd):
        self._fd = fd
        self._writing = threading.Lock()

    def send(self, **message):
        data = (json.dumps(message) + "\n").encode()
        with self._writing:
            while data:
                data = data[os.write(self._fd, data) :]

    def run(self):
        self.send(id=0)
        with os.fdopen(os.dup(self._fd), "rb") as lines:
            for line in lines:
                try:
                    request = json.loads(line)
                except ValueError:  # a partial line from before a reset
                    continue
                try:
                    threading.Thread(target=self._execute, args=(request,), daemon=True).start()
                except RuntimeError as error:  # if no thread can be started, neither can a process
                    self._send_reply(request, 126, b"", str(error).encode())

    def _execute(self, request):
        try:
            result = subprocess.run(
                ["/bin/bash", "-c", request["command"]],
                input=(request["input"] or "").encode(),
                capture_output=True,
                env=ENVIRONMENT,
                cwd="/root",
                check=False,
                start_new_session=True,
            )
            status, out, err = result.returncode, result.stdout, result.stderr
        except OSError as error:
            status, out, err = 126, b"", str(error).encode()
        self._send_reply(request, status if status >= 0 else 128 - status, out, err)

    def _send_reply(self, request, status, out, err):
        self.send(
            id=request["id"], status=status, out=base64.b64encode(out).decode(), err=base64.b64encode(err).decode()
        )


if __name__ == "__main__":
    terminal = os.open(sys.argv[1] if len(sys.argv) > 1 else DEVICE, os.O_RDWR | os.O_NOCTTY)
    tty.setraw(terminal)
    Shell(terminal).run()
