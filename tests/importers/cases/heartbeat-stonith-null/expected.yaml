topology:
  fencing.method: none
notes:
- 'ha.cf:7: stonith_host: null reports a node as off without switching it off'
