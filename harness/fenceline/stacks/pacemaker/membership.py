"""Reports Corosync's membership and quorum to the guest agent.

This module runs in the guests next to agent.py, so it may use only the standard library.
"""

import ctypes
import re
import threading
import time


def parse_members(text):
    """Return {nodeid: name} from the nodelist in the corosync.conf ``text``."""
    names_by_id = {}
    for block in re.findall(r"^\s*node\s*\{(.*?)\}", text, re.MULTILINE | re.DOTALL):
        values = dict(re.findall(r"^\s*(\w+)\s*:\s*(\S+)", block, re.MULTILINE))
        if values.get("nodeid", "").isdigit():
            name = values.get("name") or values.get("ring0_addr")
            if name:
                names_by_id[int(values["nodeid"])] = name
    return names_by_id


class CorosyncWatch(threading.Thread):
    """Receives Corosync's quorum notifications through libquorum, in a thread because the library blocks.

    ``corosync-quorumtool -m`` is unsuitable: it buffers 4 kB when it writes to a pipe, and after each notification it
    waits for a second one from votequorum.
    """

    CURRENT_AND_CHANGES, BLOCKING, OK = 3, 3, 1
    NOTIFY = ctypes.CFUNCTYPE(
        None, ctypes.c_uint64, ctypes.c_uint32, ctypes.c_uint64, ctypes.c_uint32, ctypes.POINTER(ctypes.c_uint32)
    )

    def __init__(self, report, conf="/etc/corosync/corosync.conf", names=None):
        super().__init__(daemon=True)
        self._report, self._conf = report, conf
        self._names = names or {}

    def run(self):
        pause = 0.1
        while True:
            try:
                if self._follow():
                    pause = 0.1
            except OSError as error:  # the library is not installed
                self._report({"quorate": False, "members": []}, str(error))
                return
            self._report({"quorate": False, "members": []}, None)
            time.sleep(pause)
            pause = min(1.0, pause * 1.5)

    def _follow(self):
        """Report changes until Corosync exits. Return whether the connection was established."""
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
        # A node list need not have names. Pacemaker then uses the host names, which only its CIB has.
        names.update((int(number), name) for number, name in self._names.items() if number.isdecimal())
        self._report(
            {
                "quorate": bool(quorate),
                "members": [names.get(view[index], str(view[index])) for index in range(count)],
                "ring": ring,
            },
            None,
        )


def watch(config, report):
    """Return the watch thread, which calls ``report(state, problem)``."""
    return CorosyncWatch(report, names=config.get("names"))
