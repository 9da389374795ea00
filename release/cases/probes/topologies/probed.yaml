name: probed
description: One application with a port for each kind of probe. It starts slowly, and before its address.
nodes: {a: {memory: 768M}, b: {memory: 768M}}
networks:
  heartbeat:  {role: heartbeat,  subnet: 10.71.1.0/24}
  service:    {role: service,    subnet: 192.168.98.0/24}
  management: {role: management, subnet: 10.71.4.0/24}
stack: {kind: pacemaker, token: 3s, dc_deadtime: 2s, quorum: {policy: two_node}}
fencing: {method: ipmi}
services:
  app:
    failover_budget: 300s
    group:
      - kind: resource
        agent: systemd:probed
        process: nginx
        port: 8080
        probe: {command: "curl -fsS http://$ADDRESS:$PORT/"}
        probe_interval: 1s  # each probe of PostgreSQL starts a process, which is slow in a guest
        other_ports:
          8081: {http: /}
          8082: {tcp: ""}
          8083: {send: "GET / HTTP/1.0\r\n\r\n", expect: "200 OK"}
          8443: {https: /}
          3306: {mysql: SELECT @@hostname}
          3307: {ready: mysql}
          5432: {pgsql: select 1}
          5433: {ready: pgsql}
          6379: {redis: PING}
        packages: [mariadb-server, postgresql, redis-server]
        extra: {operations: {start: {timeout: 300s}}}
        files:
          /etc/systemd/system/probed.service: |
            [Service]
            Type=forking
            GuessMainPID=no
            TimeoutStartSec=300
            ExecStart=/usr/local/bin/probed
          /etc/probed-nginx.conf: |
            pid /run/probed-nginx.pid;
            events {}
            http {
              access_log off;
              server {
                listen 8080; listen 8081; listen 8082; listen 8083; listen 8443 ssl;
                ssl_certificate /var/tmp/probed.pem; ssl_certificate_key /var/tmp/probed.pem;
                return 200 "$hostname\n";
              }
            }
          /usr/local/bin/probed: |
            #!/bin/sh -e
            cd /var/tmp
            rm -rf probed.pem pgsql mysql
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=probed -keyout - -out - >probed.pem
            nginx -c /etc/probed-nginx.conf
            redis-server --daemonize yes --protected-mode no --save ""
            install -d -o mysql mysql
            mariadbd --no-defaults --user=mysql --datadir=/var/tmp/mysql --socket=/var/tmp/mysql/socket --skip-grant-tables \
              --skip-name-resolve --skip-innodb --default-storage-engine=memory --extra-port=3307 --extra-max-connections=20 &
            bin=$(echo /usr/lib/postgresql/*/bin)
            install -d -o postgres pgsql
            runuser -u postgres -- $bin/initdb --no-locale --no-sync -A trust pgsql/5432
            echo "host all all all trust" >>pgsql/5432/pg_hba.conf
            cp -a pgsql/5432 pgsql/5433
            echo "host all all all scram-sha-256" >pgsql/5433/pg_hba.conf
            for port in 5432 5433; do
              runuser -u postgres -- $bin/pg_ctl -w -D pgsql/$port -o "-h 0.0.0.0 -p $port -k /tmp -c shared_buffers=8MB" start
            done
            sleep 5
      - {kind: vip, address: 192.168.98.244}
