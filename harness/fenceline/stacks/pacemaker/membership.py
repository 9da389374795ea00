"""A watch that tells the agent who is a member, and whether they have quorum: Corosync's own notifications.

Runs in the guests, beside agent.py; standard library only.
"""

import ctypes
import re
import threading
import time


def parse_members(text):
    """{nodeid: name} of the nodelist in corosync.conf's ``text``."""
    found = {}
    for block in re.findall(r"^\s*node\s*\{(.*?)\}", text, re.MULTILINE | re.DOTALL):
        values = dict(re.findall(r"^\s*(\w+)\s*:\s*(\S+)", block, re.MULTILINE))
        if values.get("nodeid", "").isdigit():
            name = values.get("name") or values.get("ring0_addr")
            if name:
                found[int(values["nodeid"])] = name
    return found


class CorosyncWatch(threading.Thread):
    """Corosync's own notifications, by its client library.

    Not by ``corosync-quorumtool -m``: that keeps back what it writes to a pipe until 4 kB are together, and
    after each notification it waits for a second one, of votequorum, before it says anything. In a thread, as
    the library blocks while corosync does."""

    CURRENT_AND_CHANGES, BLOCKING, OK = 3, 3, 1
    NOTIFY = ctypes.CFUNCTYPE(None, ctypes.c_uint64, ctypes.c_uint32, ctypes.c_uint64, ctypes.c_uint32,
                              ctypes.POINTER(ctypes.c_uint32))

    def __init__(self, tell, conf="/etc/corosync/corosync.conf"):
        super().__init__(daemon=True)
        self._tell, self._conf = tell, conf

    def run(self):
        pause = 0.1
        while True:
            try:
                if self._follow():
                    pause = 0.1
            except OSError as error:  # the library is not installed
                self._tell({"quorate": False, "members": []}, str(error))
                return
            self._tell({"quorate": False, "members": []}, None)
            time.sleep(pause)
            pause = min(1.0, pause * 1.5)

    def _follow(self):
        """Tells changes until corosync is gone; returns whether it was there."""
        library = ctypes.CDLL("libquorum.so.5")
        callbacks = (self.NOTIFY * 1)(self.NOTIFY(self._notified))  # quorum_callbacks_t has this one field
        handle, kind = ctypes.c_uint64(), ctypes.c_uint32()
        if library.quorum_initialize(ctypes.byref(handle), callbacks, ctypes.byref(kind)) != self.OK:
            return False
        try:
            if library.quorum_trackstart(handle, self.CURRENT_AND_CHANGES) != self.OK:
                return False
            library.quorum_dispatch(handle, self.BLOCKING)  # returns when the connection is lost
            return True
        finally:
            library.quorum_finalize(handle)

    def _notified(self, _handle, quorate, ring, count, view):
        try:
            with open(self._conf) as file:
                names = parse_members(file.read())
        except OSError:
            names = {}
        self._tell({"quorate": bool(quorate),
                    "members": [names.get(view[index], str(view[index])) for index in range(count)],
                    "ring": ring}, None)


def watch(config, tell):
    """The watch, which calls ``tell(state, problem)``."""
    return CorosyncWatch(tell)
