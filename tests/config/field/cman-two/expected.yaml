findings: []
made:
  adopted/corosync.conf: ["token: 30000", "two_node: 1", "wait_for_all: 0"]
  adopted/cib.xml:
  - name="passwd" value="@bmc-password@"
  - 'name="pcmk_delay_base" value="db1:15s"'
  - '<rsc_location id="db-on-db1.example.net" rsc="db" node="db1" score="990" />'
  - 'name="resource-stickiness" value="10000"'
