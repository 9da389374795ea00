"""Recipes for Apache httpd, nginx and HAProxy. The header X-Node names the node that answered."""

from __future__ import annotations

import re
from collections.abc import Sequence

from fenceline.config.adopt.project_paths import why_not_installable
from fenceline.config.adopt.software import back_ends
from fenceline.config.adopt.software.back_ends import BackEnds
from fenceline.config.adopt.software.recipe import Recipe, Site, removed
from fenceline.config.adopt.supplied import Edit, Supplied, disabled
from fenceline.config.describe.applications import nginx_files
from fenceline.config.formats.names import identifier
from fenceline.config.lint.haproxy.proxies import Section, binds, forwards, loopback_binds, sections
from fenceline.config.source.guest_paths import installed_path, is_guest_path
from fenceline.config.source.input_files import InputFile
from fenceline.model.alteration import Circumstance
from fenceline.model.probes import UNCONFIRMED

_HOSTNAME = '"$(cat /etc/hostname)"'
#: ``with_throwaway_keys`` fills it in.
_CERTIFICATE = "".join(f"-----BEGIN {part}-----\n-----END {part}-----\n" for part in ("CERTIFICATE", "PRIVATE KEY"))
_APACHE_FILE = re.compile(r"(?im)\A(?!#!)(?s:.*?)^\s*(<VirtualHost|<Location|DocumentRoot|ServerRoot)\b")
_NEEDS_MORE_MODULES = re.compile(r"(?im)^\s*(SSL|Proxy|<Proxy|WSGI|php_|Jk|Dav|Passenger)")
_NONLOCAL_BIND = "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind"
_HAPROXY_CFG = "/etc/haproxy/haproxy.cfg"
_DEFAULT_HAPROXY_CFG = """\
defaults
    mode http
    timeout client 5s
    timeout connect 5s
    timeout server 5s
listen clients
    bind :80
    server test 192.0.2.80:80
"""
_PLAIN_HTTP = "the test back ends speak only HTTP"
_FREQUENT_PROBES = "the client probes far more often than a user would"
_HAPROXY_EDITS = (
    Edit(
        r"^(\s*(?:acl|http-request|tcp-request)\s.*_(?:rate|cnt)\S*\s+(?:gt|ge)\s+)\d+",
        r"\g<1>1000000000",
        _FREQUENT_PROBES,
    ),
    disabled(r"nbproc|cpu-map|bind-process|lua-load|ssl-dh-param-file", "it depends on the real host"),
    disabled(r"option\s+(mysql|pgsql|redis|ldap|tcp|external|ssl-hello)-ch(ec)?k|option\s+smtpchk", _PLAIN_HTTP),
    disabled(r"tcp-check|external-check|http-check\s+expect(?!\s+status\s+200\b)", _PLAIN_HTTP),
    Edit(
        r"^\s*(default-)?server\s.*",
        lambda line: re.sub(
            r"\s(ssl|check-ssl|agent-check|(verify|verifyhost|ca-file|crt|sni|alpn|resolvers)\s+\S+)(?!\S)", "", line[0]
        ),
        _PLAIN_HTTP,
    ),
    Edit(r"^(\s*maxconn\s+)\d{5,}", r"\g<1>4096", "the machine has little memory"),
)


def apache(site: Site) -> Recipe:
    """Return the recipe for Apache httpd. Files from another distribution's layout are included in Debian's."""
    files = [file for file in site.config.service_files if _APACHE_FILE.search(file.source.text)]
    debian = [file for file in site.config.service_files if (installed_path(file) or "").startswith("/etc/apache2/")]
    foreign = [file for file in files if file not in debian and not _NEEDS_MORE_MODULES.search(file.source.text)]
    text = "\n".join(re.sub("(?m)^\\s*#.*", "", file.source.text) for file in (*debian, *foreign))
    ports = re.findall(r"(?im)^\s*listen\s+(?:[\d.*]*:)?(\d{2,5})\s*$", text)
    port, is_ocf = int(next(iter(ports), 80)), site.resource.kind == "ocf"
    own_file = site.resource.value("configfile")
    parameters = removed("httpd", "envfiles", "client", "options", "testurl", "testconffile", "testregex", "port") | {
        "configfile": own_file if own_file in map(installed_path, debian) else "/etc/apache2/apache2.conf",
        "statusurl": f"http://127.0.0.1:{port}/server-status",
    }
    edits = (
        disabled(
            "ServerRoot|Include\\w*|LoadModule|User|Group|PidFile|MIMEMagicFile|\\w+Log", "Debian has its own layout"
        ),
        site.listening_edit("Listen"),
    )
    is_redirecting = re.search(r"(?im)^\s*(Redirect|RewriteRule)", text)
    has_own_ports = any(re.search(r"(?im)^\s*listen\s+\d+\s*$", file.source.text) for file in foreign)
    pages = _pages(site, re.findall(r"(?im)^\s*DocumentRoot\s+\"?(/[\w./-]+)", text))
    return Recipe(
        _entry("apache2", _first_and_others([port, *map(int, ports)], not is_redirecting)) | {"packages": ["apache2"]},
        agent="" if is_ocf else "systemd:apache2",
        parameters=parameters if is_ocf else {},
        supplied=tuple(
            Supplied(
                file.source,
                f"/etc/apache2/conf-enabled/site-{identifier(file.basename, 'file')}.conf",
                edits,
                file.node,
            )
            for file in foreign
        ),
        reads=("/etc/apache2/",),
        setup=(
            "mkdir -p /var/log/apache2 /run/apache2 /etc/apache2/conf-enabled /etc/apache2/mods-enabled",
            "ln -sf ../mods-available/headers.load ../mods-available/rewrite.load /etc/apache2/mods-enabled/",
            f"""printf 'Header always set X-Node "%s"\\n' {_HOSTNAME} > /etc/apache2/conf-enabled/fenceline.conf""",
            "cd /etc/apache2/sites-available && for s in *.conf; do case $s in 000-default.conf|"
            "default-ssl.conf) ;; *) ln -sf ../sites-available/$s ../sites-enabled/$s; "
            "rm -f ../sites-enabled/000-default.conf;; esac; done; cd /",
            *[": >/etc/apache2/ports.conf"] * has_own_ports,
            *["rm -f /etc/apache2/sites-enabled/000-default.conf"]
            * any(re.search(r"(?im)^\s*DocumentRoot", file.source.text) for file in foreign),
            *pages,
            *_document_root(site),
        ),
        not_tested=(*(site.default_settings([*debian, *foreign]) or [_generated(site)]),),
    )


def nginx(site: Site) -> Recipe:
    """Return the recipe for nginx, with the input's files in Debian's layout."""
    files, servers = nginx_files(site.config.service_files), BackEnds(site)
    text = "\n".join(re.sub("#.*", "", file.source.text) for file in files)
    upstreams = re.findall(r"\bupstream\s+([\w.-]+)", text)
    supplied = []
    for file in files:
        servers.edits = []
        for number, line in enumerate(file.source.text.splitlines(), 1):
            pattern = r"\b(?:server\s+|proxy_pass\s+(?:https?://)?)([\w.-]+)(?::(\d{1,5}))?[\s;/]"
            for host, port in re.findall(pattern, line.partition("#")[0]):
                if host not in upstreams:
                    servers.add(host, [int(port or 80)], number)
        edits = (
            disabled("load_module", "Debian loads its own modules"),
            disabled("limit_req", _FREQUENT_PROBES),
            Edit(r"(proxy_pass\s+)https:", r"\1http:", _PLAIN_HTTP),
            *servers.edits,
        )
        supplied.append(Supplied(file.source, _nginx_path(file), edits, file.node))
    listens = re.findall(r"\blisten\s+(?:[\d.*]*:)?(\d{2,5})(?![\d.])([^;]*);", text)
    plain = [int(port) for port, options in listens if "ssl" not in options and "udp" not in options]
    is_plain = (plain or not listens) and not re.search(r"\b(return\s+30\d|rewrite\s.*https://)", text)
    has_sites = re.search(r"\bserver\s*\{", text)
    is_ocf, own_file = site.resource.kind == "ocf", site.resource.value("configfile")
    main_file = own_file if own_file in (file.path for file in supplied) else "/etc/nginx/nginx.conf"
    all_ports = [*plain, *(int(port) for port, _ in listens)] or [80]
    return Recipe(
        _entry("nginx", _first_and_others(all_ports, bool(is_plain))),
        agent="" if is_ocf else "systemd:nginx",
        parameters=removed("httpd", "port") | {"configfile": main_file} if is_ocf else {},
        supplied=tuple(supplied),
        files={back_ends.PATH: back_ends.PROGRAM}
        | _certificates(site, re.findall(r"\bssl_(?:\w+_)?certificate(?:_key)?\s+\"?(/[^\s;\"]+)", text)),
        setup=(
            "mkdir -p /var/lib/nginx /var/log/nginx /etc/nginx/conf.d",
            "printf 'add_header X-Node $hostname always;\\n' > /etc/nginx/conf.d/fenceline.conf",
            *(f"id {user} || useradd -rU {user}" for user in re.findall(r"(?m)^\s*user\s+([a-z][\w-]*)", text)),
            *(["rm -f /etc/nginx/sites-enabled/default"] if has_sites else _document_root(site)),
            *_pages(site, re.findall(r"\broot\s+(/[\w./-]+)", text)),
            *servers.setup,
            *[_NONLOCAL_BIND] * _needs_nonlocal_bind(site, text),
        ),
        not_tested=(*servers.not_tested, *(site.default_settings(files) or [_generated(site)])),
        alterations=_assumed_bind(site, text),
    )


def _nginx_path(file: InputFile) -> str:
    if re.search(r"^\s*events\s*\{", file.source.text, re.MULTILINE):
        return "/etc/nginx/nginx.conf"
    path = (installed_path(file) or "").replace("/sites-available/", "/sites-enabled/")
    is_usable = path.startswith("/etc/nginx/") and not why_not_installable(path)
    return path if is_usable else f"/etc/nginx/conf.d/site-{re.sub(r'[^A-Za-z0-9-]', '-', file.basename)}.conf"


def haproxy(site: Site) -> Recipe:
    """Return the recipe for HAProxy, before test back ends."""
    servers, supplied = BackEnds(site), []
    parsed = [file for file in sections(site.config) if file]
    for file in parsed:
        servers.edits = []
        for section in file:
            _add_servers(section, file, servers)
        node = next(each.node for each in site.config.service_files if each.source is file[0].source)
        supplied.append(Supplied(file[0].source, _HAPROXY_CFG, (*_HAPROXY_EDITS, *servers.edits), node))
    files = {back_ends.PATH: back_ends.PROGRAM}
    if not parsed:
        servers.add("192.0.2.80", [80], 0)
        files[_HAPROXY_CFG] = _DEFAULT_HAPROXY_CFG
    text = "\n".join(re.sub("#.*", "", file.source.text) for file in supplied)
    files |= _certificates(site, re.findall(r"(?m)^\s*bind\s.*?\bcrt\s+(/\S+)", text))
    files |= {
        path: "HTTP/1.0 503 Service Unavailable\r\n\r\n"
        for path in re.findall(r"\berrorfile\s+\d+\s+(\S+)", text)
        if not path.startswith("/etc/haproxy/errors/") and not why_not_installable(path)
    }
    # Debian's unit would restart the proxy at once, and hide what the cluster does about its failure.
    files["/etc/systemd/system/haproxy.service.d/00-fenceline.conf"] = "[Service]\nRestart=no\n"
    folders = re.findall(r"(?m)^\s*(?:chroot\s+(/\S+)|(?:stats\s+socket|pidfile)\s+(/\S+)/)", text)
    probes = _front_ends(site, parsed[0] if parsed else [])
    all_ports = (port for file in parsed for section in file for _, port, _ in binds(section))
    return Recipe(
        _entry("haproxy", probes),
        agent="systemd:haproxy",
        parameters=removed(*site.resource.parameters),
        supplied=tuple(supplied),
        files=files,
        reads=("/etc/systemd/system/haproxy.service",),
        setup=(
            "mkdir -p /var/lib/haproxy/dev /run/haproxy",
            *(f"mkdir -p {path}" for pair in folders for path in pair if is_guest_path(path)),
            *servers.setup,
            *[_NONLOCAL_BIND] * _needs_nonlocal_bind(site, text),
        ),
        not_tested=(
            *servers.not_tested,
            *site.default_settings(supplied),
            *(
                f"whether {site.resource.id} answers on port {port}"
                for port in dict.fromkeys(all_ports)
                if port not in probes
            ),
            *[f"the certificates of {site.resource.id}, which are generated"] * (" crt " in text),
            *["a restart of HAProxy by systemd, which is switched off"] * bool(site.config.keepalived),
        ),
        alterations=_assumed_bind(site, text),
    )


def _add_servers(section: Section, file: Sequence[Section], servers: BackEnds) -> None:
    # A server without a port gets the one to which the client connected.
    front_ports = [port for other in file for _, port, _ in binds(other)]
    for number, tokens in section.lines:
        if tokens[0] == "server" and len(tokens) > 2:
            host, _, port = tokens[2].partition(":")
            options = " ".join(
                [*(word for _, line in section.all_or_defaults("default-server") for word in line), *tokens]
            )
            checked = [int(word) for word in re.findall(r"\bport (\d{1,5})\b", options)]
            servers.add(host, [*([int(port)] if re.fullmatch(r"\d{1,5}", port) else front_ports), *checked], number)


def _front_ends(site: Site, file: Sequence[Section]) -> dict[int, dict[str, str]]:
    """Return {port: probe} for the front ends that clients should reach. The best one to measure downtime is first."""
    unreachable = {port for _, port in loopback_binds(file)}
    candidates = sorted(
        (not is_reachable, not forwards(section), not _forwards_all(section), is_tls, index, port)
        for index, section in enumerate(file)
        for address, port, is_tls in binds(section)
        for is_reachable in [not address or site.layout.new_addresses.get(address) in site.vips]
    )
    probes: dict[int, dict[str, str]] = {}
    for is_elsewhere, is_local, is_special, is_tls, _, port in candidates:
        if not probes or (not is_local and (not is_elsewhere or port in unreachable)):
            probes.setdefault(port, {"tcp": UNCONFIRMED} if is_special else {"https" if is_tls else "http": "/"})
    return probes or {80: {"http": "/"}}


def _forwards_all(section: Section) -> bool:
    has_default = section.all("server") or section.all_or_defaults("default_backend")
    rules = (" ".join(tokens) for _, tokens in section.lines)
    return bool(has_default) and not any(re.match(r"(http-request )?(redirect|auth)\b", rule) for rule in rules)


def _first_and_others(ports: Sequence[int], is_plain_http: bool) -> dict[int, dict[str, str]]:
    probes = {port: {"tcp": UNCONFIRMED} for port in ports}
    return probes | {ports[0]: {"http": "/"}} if is_plain_http else probes


def _entry(process: str, probes: dict[int, dict[str, str]]) -> dict[str, object]:
    (port, probe), *others = probes.items()
    return {"port": port, "process": process, "probe": probe} | ({"other_ports": dict(others)} if others else {})


def _certificates(site: Site, paths: Sequence[str]) -> dict[str, str]:
    """Return a self-signed certificate with its key for each of ``paths``, unless the input has that file."""
    names = {file.basename for file in site.config.service_files}
    files = (f"{path}site.pem" if path.endswith("/") else path for path in paths)
    return {
        path: _CERTIFICATE for path in files if not why_not_installable(path) and path.rpartition("/")[2] not in names
    }


def _pages(site: Site, roots: Sequence[str]) -> list[str]:
    """Return the commands that put a page into each document root that is not on a disk of the cluster."""
    local = (root for root in roots if is_guest_path(root) and not site.mountpoint_of(root))
    return [f"mkdir -p {root}; [ -e {root}/index.html ] || echo adopted >{root}/index.html" for root in local]


def _generated(site: Site) -> str:
    return f"the pages and certificates of {site.resource.id}, which are generated"


def _assumed_bind(site: Site, text: str) -> tuple[tuple[str, Circumstance], ...]:
    change = "ip_nonlocal_bind is not in the input, and is switched on. Add the file that sets it"
    return ((change, "always"),) if _needs_nonlocal_bind(site, text) else ()


def _needs_nonlocal_bind(site: Site, text: str) -> bool:
    """Return whether a standby must listen on a floating address, and the input does not say whether it may."""
    is_decided = any("ip_nonlocal_bind" in file.source.text for file in site.config.service_files)
    # HAProxy's option transparent binds to any address.
    patterns = (rf"\b(bind|listen)\s.*\b{re.escape(vip)}:(?!.*\btransparent\b)" for vip in site.layout.new_addresses)
    binds = any(re.search(pattern, text) for pattern in patterns)
    return binds and site.runs_on_standby and not is_decided


def _document_root(site: Site) -> list[str]:
    """Return the command that gives Debian's default site a page, if the cluster mounts a disk above it."""
    if site.mountpoint_of("/var/www/html") != "/var/www":
        return []
    # The root of each generated disk has an index.html.
    sites = "/etc/apache2/sites-available/000-default.conf /etc/nginx/sites-available/default"
    return [f"sed -i 's|/var/www/html|/var/www|' {sites} || true"]
