"""The spellings of true and false that each configuration format accepts.

Rules and converters must parse booleans with these objects, so that they all agree with the real software. Each
definition names the function in that software's source that it follows. Case is ignored for every format.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class BooleanSyntax:
    """The lower-case spellings of true and false in one format."""

    true: tuple[str, ...]
    false: tuple[str, ...]

    def parse(self, text: str) -> bool | None:
        """Return the boolean that ``text`` spells, or None if it spells neither."""
        value = text.strip().lower()
        return True if value in self.true else False if value in self.false else None

    def is_true(self, text: str) -> bool:
        """Return whether ``text`` spells true. An invalid value is neither true nor false."""
        return self.parse(text) is True

    def is_false(self, text: str) -> bool:
        """Return whether ``text`` spells false. An invalid value is neither true nor false."""
        return self.parse(text) is False

    @property
    def spellings(self) -> tuple[str, ...]:
        """All valid values."""
        return (*self.true, *self.false)

    @property
    def true_pattern(self) -> str:
        """A regular expression, without capturing groups, for the spellings of true."""
        return f"(?i:{'|'.join(self.true)})"

    @property
    def false_pattern(self) -> str:
        """A regular expression, without capturing groups, for the spellings of false."""
        return f"(?i:{'|'.join(self.false)})"


#: The CIB, and the crm and pcs commands that write it: crm_str_to_boolean in Pacemaker's lib/common/strings.c.
PACEMAKER = BooleanSyntax(("true", "on", "yes", "y", "1"), ("false", "off", "no", "n", "0"))
#: /etc/sysconfig/sbd: src/sbd-inquisitor.c calls Pacemaker's crm_is_true.
SBD = PACEMAKER
#: ha.cf: cl_str_to_boolean in cluster-glue's lib/clplumbing/cl_misc.c.
HEARTBEAT = BooleanSyntax(("true", "on", "yes", "y", "1"), ("false", "off", "no", "n", "0"))
#: The services and failover domains of cluster.conf: rgmanager's src/daemons/groups.c and fo_domain.c.
RGMANAGER = BooleanSyntax(("yes", "1"), ("no", "0"))
#: The resource parameters in cluster.conf, which rgmanager's agent scripts read: ip.sh and utils/fs-lib.sh.
RGMANAGER_AGENT = BooleanSyntax(("yes", "true", "on", "1"), ("no", "false", "off", "0"))
#: The quorum.device section of corosync.conf: utils_parse_bool_str in corosync-qdevice's qdevices/utils.c.
QDEVICE = BooleanSyntax(("on", "yes", "1"), ("off", "no", "0"))
#: keepalived.conf: check_true_false in lib/parser.c.
KEEPALIVED = BooleanSyntax(("true", "on", "yes"), ("false", "off", "no"))
#: drbd.conf: drbd-utils' config_flags.c. An option without a value is true.
DRBD = BooleanSyntax(("yes", ""), ("no",))
#: nfs.conf: conf_get_bool in nfs-utils' support/nfs/conffile.c.
NFS = BooleanSyntax(("1", "t", "true", "y", "yes", "on"), ("0", "f", "false", "n", "no", "off"))
#: postgresql.conf: parse_bool in src/backend/utils/adt/bool.c, which also accepts unambiguous prefixes.
POSTGRESQL = BooleanSyntax(
    ("on", "true", "tru", "tr", "t", "yes", "ye", "y", "1"),
    ("off", "of", "false", "fals", "fal", "fa", "f", "no", "n", "0"),
)
#: my.cnf: get_bool_argument in mysys/my_getopt. It warns about any other value, such as "no", and uses false.
MYSQL = BooleanSyntax(("on", "true", "1"), ("off", "false", "0", "no"))
#: wsrep_provider_options: gu_str2bool in Galera's galerautils/src/gu_utils.c.
GALERA = BooleanSyntax(
    ("1", "y", "on", "yes", "yep", "true", "sure", "yeah"), ("0", "n", "no", "off", "none", "nope", "false")
)
