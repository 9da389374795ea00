"""Gives a guest of Fenceline's own image /dev/watchdog as a server has it: working, and owned as udev's rules say."""

from __future__ import annotations

from fenceline.stacks.patroni.config import WATCHDOG

#: Adds the rule of Patroni's manual, "Watchdog support", unless the user's files have a rule for the watchdog.
ADD_RULE = (
    "mkdir -p /etc/udev/rules.d; grep -qsrE '^[^#]*watchdog' /etc/udev/rules.d || "
    """echo 'KERNEL=="watchdog*", OWNER="postgres"' >/etc/udev/rules.d/61-watchdog.rules"""
)
#: These guests run no udev, so it runs once, for the watchdogs alone. Other programs must not take it for running.
_APPLY_RULES = (
    "/usr/lib/systemd/systemd-udevd --daemon && { "
    "udevadm trigger --action=add --sysname-match='watchdog*'; udevadm settle --timeout=30; udevadm control --exit; }; "
    "rm -rf /run/udev"
)
#: Under User-Mode Linux the first watchdog is UML's own, which resets nothing. The last one, softdog, takes its name.
_REPLACE_DEVICE = (
    "for last in /dev/watchdog[0-9]*; do :; done; "
    f"cp -a $last {WATCHDOG}.new && chown --reference={WATCHDOG} {WATCHDOG}.new && "
    f"chmod --reference={WATCHDOG} {WATCHDOG}.new && mv {WATCHDOG}.new {WATCHDOG}"
)
#: Projects that ``adopt`` has written may name this path.
_LINK = f"mkdir -p /dev/fenceline; ln -sfn {WATCHDOG} /dev/fenceline/watchdog"
BOOT_COMMANDS = ("modprobe softdog", _APPLY_RULES, _REPLACE_DEVICE, _LINK)
