"""Other wordings of steps. Synonyms are accepted, and looser paraphrases lead to a suggestion."""

from __future__ import annotations

import re

_NODE = r'((?:the |node )[\w" -]+?)'
_AT_MOST = "(?:is|was) (?:less than|under|below|at most|no more than)"
_OF, _WITHIN = r'((?: of "[^"]+")?)', r"((?: within .+)?)"
_VIP = "the (?:VIP|virtual IP|floating IP)(?: address)?"
_FILE_SYSTEM = "the (?:shared )?file ?system"
#: {a synonym for display: (its pattern, the step's own wording)}. Both mean exactly the same.
SYNONYMS = {
    "When NODE crashes, dies, loses power": (
        rf"{_NODE} (?:crashes|dies|loses (?:its )?power|is (?:powered|switched) off)",
        r"the power of \1 is cut",
    ),
    "When NODE is powered on": (rf"{_NODE} is powered on", r"\1 is switched on"),
    "When NODE reboots": (rf"{_NODE} reboots", r"\1 is rebooted"),
    "When NODE freezes": (rf"{_NODE} freezes( for .+)?", r"\1 hangs\2"),
    "When the CPU of NODE is loaded to PERCENT % for N seconds": (
        r"the CPU (?:load )?(?:of|on) (.+) is (?:(?:over)?loaded (?:to|at|with|by) |at )?(\S+ %)(?: load(?:ed)?)?"
        r"( for .+)",
        r"the CPU of \1 is \2 busy\3",
    ),
    "When there is PERCENT % packet loss on the NETWORK": (
        r"(?:there is )?(\S+ %) (?:packet loss on the (.+ network|network \S+)"
        r"|of (?:the )?packets on the (.+) are (?:lost|dropped))",
        r"\1 of the packets on the \2\3 are dropped",
    ),
    'When I run "COMMAND" on NODE': (r'I run (".+") on (.+)', r"the command \1 is run on \2"),
    "Then no node is STONITHed": (r"no node is (?:fenced|(?i:STONITHed))( for .+)?", r"nobody is fenced\1"),
    "Then NODE is STONITHed within N seconds": (
        r'([^"]+ is (?:not )?)(?i:STONITHed)((?: (?:within|for) .+)?)',
        r"\1fenced\2",
    ),
    "Then the downtime is less than N seconds": (
        rf"the (?:downtime|outage|failover time) {_AT_MOST} (.+)",
        r"the downtime is at most \1",
    ),
    'Then the downtime of "SERVICE" is less than N seconds': (
        rf'the (?:downtime|outage|failover time) of ("[^"]+") {_AT_MOST} (.+)',
        r"the outage of \1 was at most \2",
    ),
    "Then NODE owns, holds the VIP": (
        rf"(?:only )?{_NODE}(?<! no longer) (?:still |now )?(?:has|owns|holds) {_VIP}{_OF}{_WITHIN}",
        r"\1 has the VIP\2\3",
    ),
    "Then the VIP is on NODE": (
        rf"{_VIP}{_OF} (?:is|runs) (?:still |now )?(?:only )?(?:on|owned by|held by) {_NODE}(?: only)?{_WITHIN}",
        r"\2 has the VIP\1\3",
    ),
    "Then NODE does not own, hold the VIP": (
        rf"{_NODE} (?:does not (?:have|own|hold)|no longer (?:has|owns|holds)) {_VIP}{_OF}{_WITHIN}",
        r"\1 does not have the VIP\2\3",
    ),
    "Then the VIP is not on NODE": (rf"{_VIP}{_OF} is not on {_NODE}{_WITHIN}", r"\2 does not have the VIP\1\3"),
    "Then the file system is mounted on NODE only": (
        rf"{_FILE_SYSTEM}{_OF} is (?:still )?(?:mounted on {_NODE} only|(?:only mounted|mounted only) on {_NODE})"
        + _WITHIN,
        r"the file system\1 is mounted only on \2\3\4",
    ),
    "Then the filesystem is mounted on NODE": (
        rf"{_FILE_SYSTEM}{_OF} is (?:still )?((?:not )?mounted on .+)",
        r"the file system\1 is \2",
    ),
    "Then only NODE has the file system mounted": (
        rf"only {_NODE} has (?:{_FILE_SYSTEM} mounted|mounted {_FILE_SYSTEM}){_WITHIN}",
        r"the file system is mounted only on \1\2",
    ),
    "Then NODE has the file system mounted": (
        rf"{_NODE} has (?:{_FILE_SYSTEM} mounted|mounted {_FILE_SYSTEM}){_WITHIN}",
        r"the file system is mounted on \1\2",
    ),
    'Then "SERVICE" is running on NODE': (
        r'("[^"]+") (?:is (?:still )?running|still runs|is active) on (.+)',
        r"\1 runs on \2",
    ),
    "Then the cluster is quorate": (
        rf"{_NODE} (?:is (?:still )?quorate|still has quorum){_WITHIN}",
        r"\1 has quorum\2",
    ),
    "Then the cluster is not quorate": (
        rf"{_NODE} (?:is not quorate|is inquorate|does not have quorum){_WITHIN}",
        r"\1 has no quorum\2",
    ),
    "Then there was no split-brain": (
        r"there was no split[ -]brain|there is no split-brain",
        "there is no split brain",
    ),
    'Then the fail count of "PRIMITIVE" on NODE is COUNT': (
        r"(the fail count of .+ is) (\d+(?: within .+)?)",
        r"\1 exactly \2",
    ),
}
#: (pattern of a paraphrase, the step's real text), with X for names and numbers.
_PARAPHRASES = tuple(
    (re.compile(pattern), step_text)
    for pattern, step_text in (
        (
            r"X (loses (its )?power|is (powered|turned|switched) off|crashes|dies|fails|is killed|goes down)",
            "the power of X is cut",
        ),
        (r"X (crashes|dies|fails|is killed)", "the process of X is killed"),
        (
            r"the power of X is (restored|back|switched on)|X (comes back|returns|is (powered|turned) on|is "
            r"started|boots)",
            "X is switched on",
        ),
        (r"X (reboots|restarts|is restarted)", "X is rebooted"),
        (r"X is (frozen|paused|suspended|live-migrated|migrated)( for X)?", r"X hangs\2"),
        (r"the (cable|link|interface|card|clients' network) of X is (pulled|unplugged|cut|lost)", "the X of X is cut"),
        (
            r"the (network|switch|ring|heartbeat|link|cluster)( between X and X)? "
            r"(splits|breaks|fails|is (cut|lost|partitioned|split))",
            "X and X don't hear each other any more on the X",
        ),
        (r"the X is (cut|lost|partitioned|split)", "X and X don't hear each other any more on the X"),
        (r"the X of X is (healed|mended|back|repaired)", "the X of X is restored"),
        (r"X is (lost|unreachable)", "all networks of X are cut"),
        (r"X (fails over|moves|migrates|switches|relocates|is moved) to X( within X)?", r"X relocates to X\2"),
        (r"X (runs|is running|is) on X within X", "X answers for X within X"),
        (r"X (runs|is running|is|remains|keeps running) on X( for X)?", "X stays on X for X"),
        (r"X (does not move|stays where it is|keeps running|is still running)( for X)?", "X was not interrupted"),
        (r"X is (available|up|reachable|running|back)( again)?( within X)?", "X answers within X"),
        (r"(X|the service) is (down|unavailable|not available)( for X)?", "X does not answer for X"),
        (r"the (constraint|move|failures?|ban)( of X)? (is|are) (cleared|cleaned up|removed)", "all faults are healed"),
        (r"(exactly |only |at most |no more than )?one X fenced( within X)?", "somebody is fenced within X"),
        (r"no data (is|was) lost|no records? of X (is|are|was|were) lost", "no acknowledged record of X is lost"),
        (r"no (acknowledged )?(writes?|records?) (is|are|was|were) lost", "no acknowledged record of X is lost"),
        (r"X is mounted on X( only)?", "the file system is mounted on X"),
        (r"X (keeps|retains) quorum", "X has quorum"),
        (r"the cluster (keeps|retains|never loses) quorum|quorum is (kept|retained)", "the cluster has quorum"),
        (r"X is (shot|reset|stonithed)( within X)?", "X is fenced within X"),
    )
)
#: {a term of the field: a pattern for the steps that are about it}, for terms that those steps do not contain.
_TERMS = {
    "failover|fail over|takeover|take over|migrate|migration|switchover": (
        "fails over|relocates|is moved|switchover|taken over|is promoted|downtime"
    ),
    "failback|fail back": "is moved|rejoins|where it belongs",
    "packet loss|packet drop|drop packets|lossy": "packets .*are (dropped|lost)",
    "latency|delay|lag|jitter": "ms late|lags|are held",
    "power off|power cut|power loss|power failure|power outage|power down": "power of .* is cut|loses power",
    "power on|boot": "switched on|powered on",
    "shutdown": "is shut down",
    "crash": "crashes|panics|is killed",
    "split brain": "split[ -]brain|two (owners|nodes|writers|primaries)|splits|hear each other",
    "partition|network partition|netsplit|isolate": "splits|hear|falls apart|network.* (is|are) cut|partition",
    "stonith|fence|fencing": "fenc|stonith",
    "link down|unplug|cable": "network.* (is|are) (cut|down)|interface|cables",
    "virtual ip|floating ip|address": "VIP",
    "filesystem|mount": "file system|mount",
    "rto|failover time|outage|downtime": "downtime|outage|interrupted",
    "rpo|data loss|durability|lost writes": "record|RPO",
    "cpu load|load|stress": "CPU|memory of|kept busy",
    "freeze|pause|hang": "hangs|freezes",
}


def is_about(step_text: str, query: str) -> bool:
    """Return whether a step has all words of ``query``, or is about the term that ``query`` names."""
    letters = re.sub(r"[\s_-]", "", query.lower())
    patterns = (pattern for terms, pattern in _TERMS.items() if letters in terms.replace(" ", "").split("|"))
    has_words = all(word in step_text.lower() for word in query.lower().split())
    return has_words or any(re.search(pattern, step_text, re.IGNORECASE) for pattern in patterns)


def standard_wording(text: str) -> str:
    """Return the step's own wording if ``text`` is a synonym, or else ``text``."""
    matches = ((re.fullmatch(pattern, text), wording) for pattern, wording in SYNONYMS.values())
    return next((match.expand(wording) for match, wording in matches if match), text)


def _fill_groups(step_text: str, match: re.Match[str]) -> str:
    return re.sub(r"\\(\d)", lambda group: match[int(group[1])] or "", step_text)


def equivalent_steps(text: str) -> set[str]:
    """Return the real step texts that ``text`` may mean. Both have X in place of names and numbers."""
    return {_fill_groups(step_text, match) for pattern, step_text in _PARAPHRASES if (match := pattern.fullmatch(text))}
