"""Tables of the keywords that each product knows, and a helper that finds typos in block-structured files.

The rules report only words that are close to a known keyword. Any other word may belong to another version.
"""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.typos import intended_name
from fenceline.config.source.source_config import BlockFile

#: The keywords of each product, in any version.
KEYWORDS = {
    product: frozenset(keywords.split())
    for product, keywords in {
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
        # The keepalived blocks that contain only keywords, and no user-defined names.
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
    warntime watchdog""",
    }.items()
}


def find_typos(
    file: BlockFile, block: Directive, known: frozenset[str], within: frozenset[str] | None
) -> Iterator[tuple[str, str, str]]:
    """Yield ``(location, typo, intended keyword)`` for ``block`` and its nested blocks.

    Args:
        file: The file that contains the block.
        block: The block to search.
        known: The valid keywords.
        within: Names of the nested blocks to search, or None for all.
    """
    present = {directive.name for directive in block.body or ()}
    for directive in block.body or ():
        # Very short names resemble too many keywords. $, @ and ~ start keepalived's variables and conditions.
        is_checked = len(directive.name) >= 4 and not directive.name.startswith(("$", "@", "~"))
        intended = intended_name(directive.name, known) if is_checked else ""
        if intended and (directive.body is not None or intended not in present):
            yield file.at(directive), directive.name, intended
        elif directive.body is not None and (within is None or directive.name in within):
            yield from find_typos(file, directive, known, within)
