"""The logs of Corosync and Pacemaker. The messages are those of Pacemaker 2.1 and 3.0."""

from __future__ import annotations

from fenceline.model.log_format import LogFormat

COROSYNC_LOG, PACEMAKER_LOG = "/var/log/corosync/corosync.log", "/var/log/pacemaker/pacemaker.log"
_TIME = r"\w{3} +\d+ [\d:.]+ +"
_REQUEST_ID = r"(?: ?\| id=(?P<id>\w+))?"
_OPERATION = r"(?P<action>\S+) operation for (?P<resource>\S+) on (?P<on>[^\s:]+)"
_TRANSITION_KEY = r"transition_key=\d+:(?P<transition>\d+)"
#: What precedes an agent's exit status in a result: "TEXT | ... rc=7", or nothing in "7 (TEXT)" before 2.0.4. The text
#: differs between releases. An operation that did not complete has none (the controller's log_executor_event).
BEFORE_EXIT_STATUS = r"(?:.*\|[^|]*\brc=)?"

LOG_FORMAT = LogFormat(
    files=(COROSYNC_LOG, PACEMAKER_LOG),
    prefixes=(
        _TIME + r"\S+ (?P<source>[\w-]+) *\[\d+\] \([^)]*\)\s+(?P<level>\w+):",  # Pacemaker
        _TIME + r"\[\d+\] \S+ (?P<source>[\w-]+) (?P<level>\w+) ",  # Corosync
        _TIME + r"(?P<source>[^\s\[]+)\[\d+\]:\s+(?:(?P<level>[A-Z]+):)?",  # ocf_log in a resource agent
    ),
    decisions=(
        ("member.lost", r"Node (?P<member>\S+) state is now lost .*source=(?:crm_|pcmk__)reap_unseen_nodes"),
        ("member.lost", r"Lost connection to Pacemaker Remote node (?P<member>\S+)"),
        ("dc.elected", r"Taking over DC status"),
        ("config.changed", r"Transition -?\d+ aborted by (?:\S+ doing )?(?P<change>[^|]+): Configuration change"),
        ("transition.action", r"Actions: (?P<action>\w+)(?: \(\w+\))? +(?P<subject>\S+) *(?P<detail>.*)"),
        ("transition.begin", r"Calculated transition (?P<id>\d+).*saving inputs in \S+/(?P<input>\S+)"),
        ("transition.end", r"Transition (?P<id>\d+) \(Complete=.*\): (?P<result>\w+)"),
        (
            "operation.begin",
            rf"Requesting local execution of {_OPERATION}(?:.*{_TRANSITION_KEY})?",
        ),
        (
            "operation.end",
            rf"Result of {_OPERATION}: (?!Cancelled)(?={BEFORE_EXIT_STATUS}(?P<rc>\d{{1,3}})\b|)(?P<result>[^|]+)",
        ),
        ("placement.refused", r"Preventing (?P<resource>\S+) from restarting (?P<why>[^|]+)"),
        ("placement.refused", r"(?P<resource>\S+) cannot run (?P<why>on \S+ due to reaching migration threshold)"),
        ("fencing.decided", r"(?:Cluster|Remote) node (?P<target>\S+) will be fenced: (?P<why>.+)"),
        ("fencing.withheld", r"(?:Cluster|Remote) node (?P<target>\S+) is unclean: (?P<why>.+)"),
        ("fencing.begin", rf"Requesting peer fencing \((?P<action>\w+)\) targeting (?P<target>\S+){_REQUEST_ID}"),
        ("fencing.delayed", r"Delaying '\w+' action targeting (?P<target>\S+) using \S+ for (?P<delay>\d+)s"),
        (
            "fencing.end",
            r"Operation '(?P<action>\w+)' targeting (?P<target>\S+) (?:by (?:unknown node|\S+) )?"
            rf"for \S+: (?P<result>[^|]+){_REQUEST_ID}",
        ),
        ("fencing.disabled", r'<nvpair (?=.*name="(?P<setting>stonith-enabled)").*value="(?i:false|no|off|n|0)"'),
    ),
    # The differences between versions of the CIB make up two thirds of the log. The scheduler's inputs have them too.
    omitted=r"pacemaker-based *\[\d+\] \(\w+\)\s+info:",
    routine=(
        r"^pacemaker-(?:schedulerd|controld|attrd|based): (?!.*output \[)|^pacemaker-execd: (?!.*output \[)"
        r"|^corosync: .*(?:A processor failed|Failed to receive the leave|Waiting for all cluster members)"
    ),
    saved_files={"/var/lib/pacemaker/pengine": r"pe-(?:input|warn|error)-\d{1,9}\.bz2"},
    dump=("cib.xml", ("cibadmin", "--query")),
    live_settings="corosync-cmapctl runtime.config.totem. | sed 's/^runtime.config.totem.//; s/ (.*) =//'",
)
