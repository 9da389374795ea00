topology:
  services.two.colocated_with: []
  fencing.method: none
notes:
- 'cib.xml:17: rsc_colocation c1.* missing, which is 0'
- 'cib.xml:14: st: it reports a node as off without switching it off'
- 'cib.xml:20: migration-threshold=0'
