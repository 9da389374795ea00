"""Rules for misspelt keys, invalid values and link numbers in corosync.conf."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.formats.corosync import ring_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig, interfaces_of, nodes_of

#: The valid keys of each section. Corosync ignores an unknown key and uses the default.
_KEYS_BY_SECTION = {
    name: keys.split()
    for name, keys in {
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
        "ring7_addr",
    }.items()
}
#: The valid values of keys that are enumerations.
_VALID_VALUES = {
    "provider": ("corosync_votequorum",),
    "transport": ("knet", "udp", "udpu"),
    "crypto_cipher": ("none", "aes256", "aes192", "aes128", "3des", "nss"),
    "crypto_hash": ("none", "md5", "sha1", "sha256", "sha384", "sha512"),
    "version": ("2",),
    "link_mode": ("passive", "active", "rr"),
    "rrp_mode": ("none", "active", "passive"),
    "ip_version": ("ipv4", "ipv6", "ipv4-6", "ipv6-4"),
}


@rule("corosync-invalid-key-or-value", "corosync.conf(5), votequorum(5)", SHOWN_BY_POWER_LOSS)
def check_keys_and_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A key in corosync.conf is misspelt, or has a value that Corosync rejects."""
    corosync = config.corosync
    # Without "totem" in the file, the settings were derived from another format, such as ha.cf or a pcs script.
    if corosync is None or "totem" not in corosync.source.text:
        return
    blocks = [("totem", directive) for directive in corosync.root.all("totem")]
    blocks += [("interface", directive) for directive in interfaces_of(corosync)]
    blocks += [("quorum", directive) for directive in corosync.root.all("quorum")]
    blocks += [("node", directive) for outer in corosync.root.all("nodelist") for directive in outer.all("node")]
    for section, block in blocks:
        present = {directive.name.rstrip(":") for directive in block.body or ()}
        for directive in block.body or ():
            key, known = directive.name.rstrip(":"), _KEYS_BY_SECTION[section]
            similar = get_close_matches(key, known, 1, 0.8) if key not in known else []
            if similar and similar[0] not in present:
                yield diagnostic_at(
                    corosync.at(directive),
                    message=(
                        f"{section} has no key {key} (did you mean {similar[0]}?): Corosync ignores it and uses the "
                        "default"
                    ),
                )
            values = _VALID_VALUES.get(key, ())
            is_invalid = values and directive.value and directive.value.lower() not in values
            if directive.body is None and is_invalid:
                yield diagnostic_at(
                    corosync.at(directive),
                    message=(
                        f"{key} is {directive.value}, but must be one of {', '.join(values)}: Corosync does not start"
                    ),
                )


@rule("corosync-link-number-invalid", "corosync.conf(5), interface: linknumber, mcastport", SHOWN_BY_LINK_LOSS)
def check_link_numbers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An interface section repeats a link number, or names a link that the nodes do not have."""
    corosync = config.corosync
    if corosync is None:
        return
    links = interfaces_of(corosync)
    seen: dict[str, str] = {}
    address_keys = {name for node in nodes_of(corosync) for name in ring_addresses(node)}
    for interface in links:
        link_number = interface.last("linknumber", "linknumber:", "ringnumber", "ringnumber:")
        if link_number is None:
            continue
        is_unknown_link = address_keys and f"ring{link_number.value}_addr" not in address_keys
        # A surplus section is harmless.
        if is_unknown_link and len(links) <= len(address_keys):
            yield diagnostic_at(
                corosync.at(link_number),
                message=(
                    f"the nodes have no ring{link_number.value}_addr (found: {', '.join(sorted(address_keys))}): "
                    "this section applies to no link"
                ),
            )
        first = seen.setdefault(link_number.value, corosync.at(link_number))
        if first != corosync.at(link_number):
            yield diagnostic_at(
                corosync.at(link_number),
                first,
                message=(
                    f"two sections configure link {link_number.value}: another link has no section and uses the "
                    "defaults"
                ),
            )
