findings:
- [crm.txt:3, crm.txt:4]
made:
  adopted/cib.xml: ['uname="u2" id="2"', 'name="hostname" value="u1"', 'name="ipaddr" value="10.21.9.1"']
