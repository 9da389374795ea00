"""Recipes for Apache httpd, nginx and HAProxy. Each adds the header X-Node, which names the node that answered."""

from __future__ import annotations

import re

from fenceline.config.adopt.software.recipe import Recipe, Site, removed

_HOSTNAME = '"$(cat /etc/hostname)"'


def apache(site: Site) -> Recipe:
    """Return the recipe for Apache httpd, with Debian's layout and the input's sites."""
    port = _configured_port(site, "apache", 80)
    is_ocf = site.resource.kind == "ocf"
    parameters = removed("httpd", "envfiles", "client", "options", "testurl", "testconffile", "testregex", "port")
    parameters |= {
        "configfile": _supplied_path(site, "/etc/apache2/apache2.conf"),
        "statusurl": f"http://127.0.0.1:{port}/server-status",
    }
    return Recipe(
        {"port": port, "process": "apache2", "packages": ["apache2"], "probe": {"http": "/"}},
        start_s=2.5,
        agent="" if is_ocf else "systemd:apache2",
        parameters=parameters if is_ocf else {},
        setup=(
            "mkdir -p /var/log/apache2 /run/apache2 /etc/apache2/conf-enabled /etc/apache2/mods-enabled",
            "ln -sf ../mods-available/headers.load /etc/apache2/mods-enabled/headers.load",
            f"""printf 'Header always set X-Node "%s"\\n' {_HOSTNAME} > /etc/apache2/conf-enabled/fenceline.conf""",
            "cd /etc/apache2/sites-available && for s in *.conf; do case $s in 000-default.conf|"
            "default-ssl.conf) ;; *) ln -sf ../sites-available/$s ../sites-enabled/$s; "
            "rm -f ../sites-enabled/000-default.conf;; esac; done; cd /",
            *_document_root(site),
        ),
    )


def nginx(site: Site) -> Recipe:
    """Return the recipe for nginx, with Debian's layout and the input's sites."""
    has_sites = any("nginx" in (file.path_on_node or "") for file in site.config.service_files)
    is_ocf = site.resource.kind == "ocf"
    parameters = removed("httpd", "port") | {"configfile": _supplied_path(site, "/etc/nginx/nginx.conf")}
    return Recipe(
        {"port": _configured_port(site, "nginx", 80), "process": "nginx", "probe": {"http": "/"}},
        start_s=2.5,
        agent="" if is_ocf else "systemd:nginx",
        parameters=parameters if is_ocf else {},
        setup=(
            "mkdir -p /var/lib/nginx /var/log/nginx /etc/nginx/conf.d",
            "printf 'add_header X-Node $hostname always;\\n' > /etc/nginx/conf.d/fenceline.conf",
            *(["rm -f /etc/nginx/sites-enabled/default"] if has_sites else _document_root(site)),
        ),
    )


def haproxy(site: Site) -> Recipe:
    """Return the recipe for HAProxy. It answers by itself, because the test cluster lacks the input's back ends."""
    port = _configured_port(site, "haproxy", 80)
    config = (
        "defaults\\n  mode http\\n  timeout client 5s\\n  timeout connect 5s\\n  timeout server 5s\\n"
        f"frontend clients\\n  bind :{port}\\n"
        "  http-request return status 200 content-type text/plain string ok hdr X-Node %s\\n"
    )
    return Recipe(
        {"port": port, "process": "haproxy", "probe": {"http": "/"}},
        start_s=2.5,
        agent="systemd:haproxy",
        parameters=removed(*site.resource.parameters),
        setup=(f"printf '{config}' {_HOSTNAME} >/etc/haproxy/haproxy.cfg", "mkdir -p /var/lib/haproxy/dev"),
        ignored_files="haproxy",
    )


def _configured_port(site: Site, keyword: str, default: int) -> int:
    """Return the port in the application's configuration file, whose path contains ``keyword``."""
    for file in site.config.service_files:
        if keyword in (file.path_on_node or file.name):
            pattern = r"^\s*(?:listen|bind)\s+(?:[\d.*]*:)?(\d{2,5})\b(?!\.)"
            if match := re.search(pattern, file.source.text, re.MULTILINE | re.IGNORECASE):
                return int(match[1])
    return default


def _supplied_path(site: Site, debian_path: str) -> str:
    """Return the resource's ``configfile`` if the input has that file in Debian's folder, or else ``debian_path``."""
    path = site.resource.value("configfile")
    is_supplied = any(file.path_on_node == path for file in site.config.service_files)
    return path if is_supplied and path.startswith(debian_path.rpartition("/")[0]) else debian_path


def _document_root(site: Site) -> list[str]:
    """Return the command that gives Debian's default site a page, if the cluster mounts a disk above it."""
    if site.mountpoint_of("/var/www/html") != "/var/www":
        return []
    # The root of each generated disk has an index.html.
    sites = "/etc/apache2/sites-available/000-default.conf /etc/nginx/sites-available/default"
    return [f"sed -i 's|/var/www/html|/var/www|' {sites} || true"]
