# A Podman container that serves the group's file system and names the answering node in the X-Node header. Each node
# builds the image from Debian's Busybox at boot, because it cannot reach a registry.
agent: ocf:heartbeat:podman
port: 80
process: httpd
packages: [podman, crun, busybox-static]
probe: {http: /cgi-bin/who}
parameters:
  image: localhost/@service@
  name: "@service@"
  # Use the node's host name and network, and omit what a small guest does not need. As PID 1, httpd ignores SIGTERM,
  # so each stop would take 30 s.
  run_opts: >-
    --network=host --uts=host --cgroups=disabled --security-opt=seccomp=unconfined --stop-signal=SIGKILL
    -v @mountpoint@:/srv/pages:ro
  run_cmd: httpd -f -p @port@ -h /srv
files:
  /etc/fenceline/container/who: |
    #!/bin/sh
    printf 'X-Node: %s\r\n\r\n' "$(hostname)"
    cat /srv/pages/index.html
setup:
  # Podman keeps its locks there, and systemd creates it too late.
  - mkdir -p /dev/shm && mount -t tmpfs tmpfs /dev/shm
  - >-
    cd $(mktemp -d) && mkdir -p bin srv/cgi-bin srv/pages && cp /usr/bin/busybox bin/ &&
    for name in sh httpd cat hostname true; do ln -s busybox bin/$name; done &&
    install -m 755 /etc/fenceline/container/who srv/cgi-bin/ && tar c . | podman import - localhost/@service@
