# A container of Podman's that serves the group's file system; who answers says so in X-Node. Its image is made on each
# node at its boot, of Debian's Busybox: no registry can be reached from there.
agent: ocf:heartbeat:podman
port: 80
process: conmon
packages: [podman, crun, busybox-static]
ask: {http: /cgi-bin/who}
parameters:
  image: localhost/@service@
  name: "@service@"
  # The node's own name and network; and what a small guest has no use for is left out. As process 1 httpd does not
  # heed SIGTERM: each stop would take 30 s.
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
  # systemd makes it later, and Podman keeps its locks there
  - mkdir -p /dev/shm && mount -t tmpfs tmpfs /dev/shm
  - >-
    cd $(mktemp -d) && mkdir -p bin srv/cgi-bin srv/pages && cp /usr/bin/busybox bin/ &&
    for name in sh httpd cat hostname true; do ln -s busybox bin/$name; done &&
    install -m 755 /etc/fenceline/container/who srv/cgi-bin/ && tar c . | podman import - localhost/@service@
