"""Words and values that Corosync does not know, a letter away from those that it does; links that share a port."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig, interfaces_of, nodes_of
from fenceline.config.convert.corosynclinks import addresses_of

#: {a section: its words}. Unknown ones are ignored, and the default holds.
_WORDS = {name: words.split() for name, words in {
    "totem": """version cluster_name transport crypto_cipher crypto_hash crypto_model secauth keyfile key token
        token_coefficient token_retransmit token_retransmits_before_loss_const token_warning hold join send_join
        consensus merge downcheck fail_recv_const seqno_unchanged_const heartbeat_failures_allowed max_network_delay
        window_size max_messages miss_count_const rrp_mode rrp_problem_count_timeout rrp_problem_count_threshold
        rrp_problem_count_mcast_threshold rrp_token_expired_timeout rrp_autorecovery_check_timeout knet_pmtud_interval
        knet_mtu knet_compression_model knet_compression_threshold knet_compression_level ip_version link_mode netmtu
        threads interface nodeid clear_node_high_bit ip_dscp block_unlisted_ips cancel_token_hold_on_retransmit
        vsftype""",
    "quorum": """provider expected_votes two_node wait_for_all last_man_standing last_man_standing_window
        auto_tie_breaker auto_tie_breaker_node allow_downscale expected_votes_tracking votes quorum_votes device""",
    "interface": """ringnumber linknumber bindnetaddr mcastaddr mcastport broadcast ttl knet_transport
        knet_link_priority knet_ping_interval knet_ping_timeout knet_ping_precision knet_pong_count""",
    "node": "name nodeid quorum_votes ring0_addr ring1_addr ring2_addr ring3_addr ring4_addr ring5_addr ring6_addr "
            "ring7_addr"}.items()}
#: {a word: its values}
_VALUES = {"provider": ("corosync_votequorum",), "transport": ("knet", "udp", "udpu"),
           "crypto_cipher": ("none", "aes256", "aes192", "aes128", "3des", "nss"),
           "crypto_hash": ("none", "md5", "sha1", "sha256", "sha384", "sha512"), "version": ("2",),
           "link_mode": ("passive", "active", "rr"), "rrp_mode": ("none", "active", "passive"),
           "ip_version": ("ipv4", "ipv6", "ipv4-6", "ipv6-4")}


@rule("corosync-word-unknown", "corosync.conf(5), votequorum(5)", SHOWN_BY_POWER_LOSS)
def unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A word that is spelt otherwise, which Corosync ignores, or a value with which it does not start."""
    corosync = config.corosync
    if corosync is None or "totem" not in corosync.source.text:
        return
    blocks = [("totem", one) for one in corosync.root.all("totem")]
    blocks += [("interface", one) for one in interfaces_of(corosync)]
    blocks += [("quorum", one) for one in corosync.root.all("quorum")]
    blocks += [("node", one) for outer in corosync.root.all("nodelist") for one in outer.all("node")]
    for section, block in blocks:
        there = {one.name.rstrip(":") for one in block.body or ()}
        for one in block.body or ():
            word, known = one.name.rstrip(":"), _WORDS[section]
            near = get_close_matches(word, known, 1, 0.8) if word not in known else []
            if near and near[0] not in there:
                yield diagnostic_at(corosync.at(one), message=f"there is no {word} in {section}, but {near[0]}: it is ignored, and "
                                                "the default holds")
            values = _VALUES.get(word, ())
            if values and one.body is None and one.value and one.value.lower() not in values:
                yield diagnostic_at(corosync.at(one), message=f"{word} is {one.value}, which is none of {', '.join(values)}: "
                                                "Corosync does not start")


@rule("links-of-one-port", "corosync.conf(5), interface: linknumber, mcastport", SHOWN_BY_LINK_LOSS)
def ports(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What is said of a link twice, or of one that there is not."""
    corosync = config.corosync
    links = interfaces_of(corosync) if corosync else []
    seen: dict[str, str] = {}
    there = {name for node in (nodes_of(corosync) if corosync else ()) for name in addresses_of(node)}
    for one in links:
        told = one.last("linknumber", "linknumber:", "ringnumber", "ringnumber:")
        # one section too many does no harm
        if told is not None and there and f"ring{told.value}_addr" not in there and len(links) <= len(there):
            yield diagnostic_at(corosync.at(told), message=f"the nodes have no ring{told.value}_addr (but "
                                             f"{', '.join(sorted(there))}): what is said of that link holds for none")
        if told is not None and (first := seen.setdefault(told.value, corosync.at(told))) != corosync.at(told):
            yield diagnostic_at(corosync.at(told), first, message=f"two sections are of the link {told.value}: another one has none, "
                                                    "and is as nobody wanted it")
