# Apache httpd 2.4; serves the group's file system, and says in X-Node which node answers.
agent: ocf:heartbeat:apache
port: 80
process: apache2
packages: [apache2]
ask: {http: /}
parameters:
  configfile: /etc/fenceline/apache.conf
  httpd: /usr/sbin/apache2
  # a request is a fork of curl more in each monitor, and the client asks anyway
  statusurl: http://127.0.0.1:@port@/
  # the agent's own is "</html>", which a page need not have: without this every start fails
  testregex: .
files:
  /etc/fenceline/apache.conf: |
    ServerRoot /etc/apache2
    ServerName @service@
    PidFile /run/apache2-@service@.pid
    ErrorLog /var/log/apache2/error.log
    LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
    LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
    LoadModule dir_module /usr/lib/apache2/modules/mod_dir.so
    LoadModule headers_module /usr/lib/apache2/modules/mod_headers.so
    User www-data
    Group www-data
    Listen 0.0.0.0:@port@
    DocumentRoot @mountpoint@
    DirectoryIndex index.html
    StartServers 1
    <Directory @mountpoint@>
        Require all granted
    </Directory>
    Include /etc/fenceline/apache-node.conf
setup:
  - install -d -o root -g adm /var/log/apache2
  - printf 'Header always set X-Node "%s"\n' "$(cat /etc/hostname)" > /etc/fenceline/apache-node.conf
