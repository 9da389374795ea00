# Apache httpd 2.4. It serves the group's file system and names the answering node in the X-Node header.
agent: ocf:heartbeat:apache
port: 80
process: apache2
packages: [apache2]
probe: {http: /}
parameters:
  configfile: /etc/fenceline/apache.conf
  httpd: /usr/sbin/apache2
  # A status request would fork curl in each monitor, and the client probes the server anyway.
  statusurl: http://127.0.0.1:@port@/
  # The agent's default is "</html>", which a page may lack. Every start would then fail.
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
