findings: []
says:
- [crm.txt:5, left out, IPv4]
topology:
  stack.quorum.policy: qdevice
made:
  adopted/cib.xml: ['name="nic" value="six0"']
  adopted/setup.sh: ["six0"]
