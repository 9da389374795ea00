"""Words of keepalived, DRBD, HAProxy and cman that are a slip away from those that these know. A word that is like none
may be of another version."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.haproxy.proxies import sections

#: What each of them knows, of any version.
_WORDS = {name: frozenset(words.split()) for name, words in {
    "keepalived": """
    accept advert_int alpha auth_pass auth_type authentication bind_port bindto connect_ip connect_port connect_timeout
    debug default_interface delay delay_before_retry delay_loop digest dont_track_primary dynamic_interfaces
    enable_script_security fall garp_lower_prio_repeat garp_master_delay garp_master_refresh garp_master_repeat
    global_defs global_tracking group ha_suspend helo_name higher_prio_send_advert hysteresis include inhibit_on_failure
    init_fail interface interval lb_algo lb_kind lvs_id lvs_method lvs_sched lvs_sync_daemon
    lvs_sync_daemon_interface mcast_src_ip misc_dynamic misc_path misc_timeout nat_mask native_ipv6 nb_get_retry
    no_accept nopreempt notification_email notification_email_from notify notify_backup notify_down notify_fault
    notify_master notify_stop notify_up omega ops path persistence_granularity persistence_timeout preempt
    preempt_delay priority process protocol quorum quorum_down quorum_up real_server retry rise router_id script
    script_user smtp_alert smtp_connect_timeout smtp_server sorry_server sorry_server_inhibit state
    static_ipaddress static_routes static_rules status_code strict_mode sync_group_tracking_weight timeout
    track_bfd track_file track_interface track_process track_script unicast_peer unicast_src_ip url use_vmac user
    version virtual_ipaddress virtual_ipaddress_excluded virtual_router_id virtual_routes virtual_rules virtual_server
    virtual_server_group virtualhost vmac_xmit_base vrrp_check_unicast_src vrrp_garp_interval
    vrrp_garp_lower_prio_repeat vrrp_garp_master_delay vrrp_garp_master_refresh vrrp_garp_master_refresh_repeat
    vrrp_garp_master_repeat vrrp_gna_interval vrrp_instance vrrp_iptables vrrp_mcast_group4 vrrp_mcast_group6
    vrrp_script vrrp_skip_check_adv_addr vrrp_strict vrrp_sync_group vrrp_track_file vrrp_track_process vrrp_version
    warmup weight HTTP_GET SSL_GET TCP_CHECK SMTP_CHECK MISC_CHECK DNS_CHECK UDP_CHECK PING_CHECK""",
    # its blocks in which no names of people's own stand
    "blocks": """
    global_defs vrrp_instance vrrp_script vrrp_track_process vrrp_track_file vrrp_sync_group authentication
    virtual_server real_server url HTTP_GET SSL_GET TCP_CHECK SMTP_CHECK MISC_CHECK""",
    "drbd": """
    address after-resync-target after-sb-0pri after-sb-1pri after-sb-2pri al-extents al-updates allow-two-primaries
    auto-promote become-primary-on before-resync-source before-resync-target c-delay-target c-fill-target c-max-rate
    c-min-rate c-plan-ahead common congestion-extents congestion-fill connect-int connection connection-mesh cpu-mask
    cram-hmac-alg csums-alg data-integrity-alg degr-wfc-timeout device dialog-refresh disable-ip-verification disk
    disk-barrier disk-drain disk-flushes disk-timeout fence-peer fencing flexible-meta-disk floating global handlers
    host hosts include initial-split-brain ko-count local-io-error max-bio-bvecs max-buffers max-epoch-size md-flushes
    meta-disk minor-count net no-disk-barrier no-disk-drain no-disk-flushes no-md-flushes no-tcp-cork node-id on
    on-congestion on-io-error on-no-data-accessible on-no-quorum options out-of-sync outdate-peer outdated-wfc-timeout
    ping-int ping-timeout pri-lost pri-lost-after-sb pri-on-incon-degr protocol proxy quorum quorum-minimum-redundancy
    rate rcvbuf-size read-balancing resource resync-after resync-rate rr-conflict rs-discard-granularity shared-secret
    size sndbuf-size socket-check-timeout split-brain stacked-on-top-of stacked-timeouts startup syncer tcp-cork timeout
    transport udev-always-use-vnr unfence-peer unplug-watermark usage-count use-bmbv use-rle verify-alg volume
    wait-after-sb wfc-timeout""",
    "haproxy": """
    acl backend balance bind capture chroot compression cookie daemon default-server default_backend defaults
    description dispatch errorfile errorfiles errorloc errorloc302 errorloc303 filter force-persist frontend fullconn
    global group hard-stop-after hash-type http-after-response http-check http-error http-request http-response
    http-reuse ignore-persist listen load-server-state-from-file log-format log-format-sd log-tag mailers maxconn
    maxconnrate maxsslconn mode monitor monitor-net monitor-uri nbproc nbthread node option peer peers persist pidfile
    program rate-limit redirect resolvers retries retry-on ring server server-state-base server-state-file
    server-template source spread-checks ssl-default-bind-ciphers ssl-default-bind-ciphersuites
    ssl-default-bind-options ssl-default-server-ciphers ssl-default-server-options stats stick stick-table tcp-check
    tcp-request tcp-response timeout ulimit-n unique-id-format unique-id-header use-fcgi-app use-server use_backend
    user userlist""",
    "heartbeat": """
    apiauth auto_failback autojoin baud bcast compression compression_threshold conn_logd_time coredumps coreroot crm
    deadping deadtime debug debugfile enable_config_writes env hbaping hbgenmethod hopfudge initdead keepalive
    log_badpack logfacility logfile max_rexmit_delay mcast mcast6 memreserve msgfmt nice_failback node normalpoll
    pacemaker ping ping_group quorum_server realtime record_config_changes record_pengine_inputs respawn rtprio serial
    stonith stonith_host syslogmsgfmt traditional_compression ucast ucast6 udp udpport use_apphbd use_logd uuidfrom
    warntime watchdog"""}.items()}
#: {a word of ha.cf: (what it may say, in words)}
_HEARTBEAT_TAKES = {
    "auto_failback": (r"^(on|off|yes|no|true|false|y|n|1|0|legacy)$", "it is on, off or legacy"),
    "mcast": (r"^\S+ (22[4-9]|23\d)\.", "a group is from 224.0.0.0 to 239.255.255.255")}
#: Words of DRBD's that people's own names follow.
_BEFORE_NAMES = ("connection", "host", "hosts", "include", "on", "resource", "resync-after", "stacked-on-top-of")
#: {an element of cluster.conf: its attributes}
_CMAN = {name: words.split() for name, words in {
    "cluster": "name alias config_version", "cman": """two_node expected_votes quorum_dev_poll broadcast transport port
        cluster_id keyfile upgrading disallowed shutdown_timeout ccsd_poll debug""",
    "totem": """token consensus join token_retransmits_before_loss_const token_retransmit hold fail_recv_const secauth
        rrp_mode rrp_problem_count_timeout rrp_problem_count_threshold keyfile version interface vsftype netmtu
        max_messages window_size miss_count_const""",
    "clusternode": "name nodeid votes weight nofence",
    "fence_daemon": "post_join_delay post_fail_delay clean_start override_path override_time skip_undefined",
    "failoverdomain": "name ordered restricted nofailback", "failoverdomainnode": "name priority",
    "service": """name domain autostart exclusive recovery max_restarts restart_expire_time depend depend_mode
        hardrecovery nfslock nfs_client_cache priority ref""",
    "vm": """name domain autostart exclusive recovery max_restarts restart_expire_time migrate path use_virsh xmlfile
        depend depend_mode hypervisor hypervisor_uri migration_uri migration_mapping migrate_options snapshot
        status_program tunnelled no_kill ref""",
    "ip": "address family monitor_link nfslock sleeptime disable_rdisc prefer_interface nfsrestart ref"}.items()}


def _slips(file: BlockFile, block: Directive, known: frozenset[str], within: frozenset[str] | None) -> Iterator[
        tuple[str, str, str]]:
    """(place, the word, what was meant) of what stands in ``block``, and in those blocks of it that are ``within``."""
    there = {one.name for one in block.body or ()}
    for one in block.body or ():
        meant = "" if len(one.name) < 4 or one.name.startswith(("$", "@", "~")) else intended_name(one.name, known)
        if meant and (one.body is not None or meant not in there):
            yield file.at(one), one.name, meant
        elif one.body is not None and (within is None or one.name in within):
            yield from _slips(file, one, known, within)


@rule("keepalived-word-unknown", "keepalived.conf(5)", SHOWN_BY_POWER_LOSS)
def of_directors(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What keepalived reports when it starts, and ignores."""
    for one in config.keepalived:
        for place, word, meant in _slips(one, one.root, _WORDS["keepalived"], _WORDS["blocks"]):
            yield diagnostic_at(place, message=f"there is no {word}, but {meant}: keepalived ignores it")


@rule("drbd-word-unknown", "drbd.conf(5)", SHOWN_BY_POWER_LOSS)
def of_mirrors(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What drbdadm does not read, and nothing beside it."""
    for one in config.drbd:
        for place, word, meant in _slips(one, one.root, _WORDS["drbd"], None):
            yield diagnostic_at(place, message=f"there is no {word}, but {meant}: drbdadm refuses the file")
        for told in _unended(one.root):
            yield diagnostic_at(one.at(told), message=f"there is no semicolon after {told.name}: drbdadm refuses the file")


def _unended(block: Directive) -> Iterator[Directive]:
    """What goes on with another word of DRBD's, as nothing ends it."""
    for one in block.body or ():
        yield from _unended(one)
        if one.name in _WORDS["drbd"] and one.name not in _BEFORE_NAMES and set(one.words[1:]) & _WORDS["drbd"]:
            yield one


@rule("heartbeat-word-unknown", "ha.cf(5); heartbeat's source, config.c: Illegal directive", SHOWN_BY_POWER_LOSS)
def of_heartbeat(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One such word, and heartbeat does not start."""
    for one in config.ha_cf:
        for line, words in one.lines:
            if meant := intended_name(words[0].lower(), _WORDS["heartbeat"]):
                yield diagnostic_at(one.at(line), message=f"there is no {words[0]}, but {meant}: heartbeat does not start")
        for word, (known, what) in _HEARTBEAT_TAKES.items():
            for line, words in one.all(word):
                if words and not re.search(known, " ".join(words).lower()):
                    yield diagnostic_at(one.at(line), message=f"{word} {' '.join(words)}: {what}: heartbeat does not start")


@rule("proxy-word-unknown", "HAProxy, Configuration Manual: keywords", SHOWN_BY_POWER_LOSS)
def of_proxies(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What HAProxy does not start with: it runs on with what it read before, until it is started anew."""
    for one in (one for file in sections(config) for one in file
                if one.kind in ("global", "defaults", "frontend", "backend", "listen")):
        for number, words in one.lines:
            name = words[1] if words[0] == "no" and len(words) > 1 else words[0]
            if len(name) > 3 and (meant := intended_name(name, _WORDS["haproxy"])):
                yield diagnostic_at(one.source.at(number), message=f"there is no {name}, but {meant}: HAProxy does not start with it")


@rule("cman-word-unknown", "cluster.conf(5); ccs_config_validate(8)", SHOWN_BY_POWER_LOSS)
def of_cman(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What the schema does not know: cman does not start, or the default holds."""
    source, root = config.cluster_conf or (None, None)
    for one in root.walk() if root is not None else ():
        for word in one.attributes if one.tag in _CMAN else ():
            if (meant := intended_name(word, _CMAN[one.tag])) and meant not in one.attributes:
                yield diagnostic_at(source.at(one.line), message=f"<{one.tag}> has no {word}, but {meant}: cman does not start with "
                                                   "it, or ignores it")
