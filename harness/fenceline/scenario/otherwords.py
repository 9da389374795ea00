"""What people say who have not read which sentences there are: the same in ours, for the nearest to be found."""

from __future__ import annotations

import re

#: What may be said, without names and numbers (X), and what we say for it.
_SAID = tuple((re.compile(pattern), ours) for pattern, ours in (
    (r"X (loses (its )?power|is (powered|turned|switched) off|crashes|dies|fails|is killed|goes down)",
     "the power of X is cut"),
    (r"X (crashes|dies|fails|is killed)", "the process of X is killed"),
    (r"the power of X is (restored|back|switched on)|X (comes back|returns|is (powered|turned) on|is started|boots)",
     "X is switched on"),
    (r"X (reboots|restarts|is restarted)", "X is rebooted"),
    (r"X is (frozen|paused|suspended|live-migrated|migrated)( for X)?", r"X hangs\2"),
    (r"the (cable|link|interface|card|clients' network) of X is (pulled|unplugged|cut|lost)", "the X of X is cut"),
    (r"the (network|switch|ring|heartbeat|link|cluster)( between X and X)? "
     r"(splits|breaks|fails|is (cut|lost|partitioned|split))", "X and X don't hear each other any more on the X"),
    (r"the X is (cut|lost|partitioned|split)", "X and X don't hear each other any more on the X"),
    (r"the X of X is (healed|restored|back|repaired)", "the X of X is mended"),
    (r"X is (lost|unreachable)", "all networks of X are cut"),
    (r"X (fails over|moves|migrates|switches|relocates|is moved) to X( within X)?", r"X relocates to X\2"),
    (r"X (runs|is running|is) on X within X", "X relocates to X within X"),
    (r"X (runs|is running|is|remains|keeps running) on X( for X)?", "X stays on X for X"),
    (r"X (does not move|stays where it is|keeps running|is still running)( for X)?", "X was not interrupted"),
    (r"X is (available|up|reachable|running|back)( again)?( within X)?", "X answers within X"),
    (r"(X|the service) is (down|unavailable|not available)( for X)?", "X does not answer for X"),
    (r"the (constraint|move|failures?|ban)( of X)? (is|are) (cleared|cleaned up|removed)", "all faults are healed"),
    (r"(exactly |only |at most |no more than )?one X fenced( within X)?", "somebody is fenced within X"),
    (r"no data (is|was) lost|no records? of X (is|are|was|were) lost", "no acknowledged record of X is lost"),
    (r"X (has|keeps) quorum|X is quorate", "the surviving partition has quorum"),
    (r"X is (shot|reset|stonithed)( within X)?", "X is fenced within X"),
))


def in_our_words(bare: str) -> set[str]:
    """The sentence ``bare``, without names and numbers, as we would say it; nothing where we know no better."""
    return {re.sub(r"\\(\d)", lambda group, match=match: match[int(group[1])] or "", ours)
            for pattern, ours in _SAID if (match := pattern.fullmatch(bare))}
