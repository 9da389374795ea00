"""HAProxy's checks by HTTP of databases: who answers them, and what the answer says."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REAL_SERVER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.haproxy.proxies import NO_HTTP, Section, sections

#: Patroni's pages that only the one which takes writes answers with 200; the root is the first of them.
_WRITER = re.compile(r"^/(?:primary|master|leader|read-write)?(?:\?|$)")
#: What takes the place of a page that the defaults ask for.
_INSTEAD = ("tcp-check", "mysql-check", "pgsql-check", "redis-check", "ldap-check", "smtpchk", "ssl-hello-chk")
_READER = re.compile(r"^/(?:replica|read-only|a?sync|quorum|standby)")


def _pages(one: Section) -> list[tuple[str, str]]:
    """(place, page) of what its servers are asked for."""
    told = [*one.inherits("option", "httpchk"), *one.all("http-check", "send")]
    return [(place, next((word for word in words if word.startswith("/")), "/")) for place, words in told]


@rule("proxy-check-of-no-http", "HAProxy, Configuration Manual: option httpchk; server, port", SHOWN_BY_REAL_SERVER_LOSS)
def of_no_http(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A page that is asked of a database: all its servers are taken for dead."""
    for one in (one for file in sections(config) for one in file):
        usual = {word for _, words in one.inherits("default-server") for word in words}
        if one.mode != "tcp" or not one.inherits("option", "httpchk") or "port" in usual or any(
                "port" in words for _, words in one.all("http-check", "connect")) or any(
                one.all("option", word) for word in _INSTEAD):
            continue
        asked = [(place, port) for place, words in one.all("server") if "check" in {*words, *usual}
                 and "port" not in words and (port := "".join(words[2:3]).rpartition(":")[2]) in NO_HTTP]
        if asked:
            yield diagnostic_at(*(place for place, _ in asked),
                     message=f"{one.name}: a page is asked for on port {asked[0][1]}, where {NO_HTTP[asked[0][1]]} is: it "
                          "is always taken for dead; port says where its checker is")


@rule("proxy-writes-to-replicas", "Patroni, REST API: GET /primary", SHOWN_BY_REAL_SERVER_LOSS)
def to_replicas(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Servers of Patroni's that are all asked whether they live, and nobody which of them takes writes."""
    for file in sections(config):
        asked = [(one, place, page) for one in file if any("8008" in words for word in ("server", "default-server")
                                                           for _, words in one.inherits(word))
                 for place, page in _pages(one)]
        wrong = [(one, place, page) for one, place, page in asked if not _READER.match(page)]
        if wrong and not any(_WRITER.match(page) for _, _, page in asked):
            one, place, page = wrong[0]
            yield diagnostic_at(place, message=f"{one.name}: {page} is answered by replicas, too, and nobody is asked for /primary: "
                                 "writes are sent to who refuses them")
