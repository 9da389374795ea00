findings: []
says:
- [pcs.sh:2, kept, no node sends a kernel dump]
made:
  adopted/cib.xml: ['type="fence_kdump"', 'devices="kdump"', 'devices="rhev"']
  topologies/c3.yaml: [the timeout of fence_kdump]
