topology:
  services.a.apart_from: [c]
  services.b.apart_from: [c]
notes:
- 'cib.xml:23: rsc_colocation c1: sequential=false, and no other set: it does not constrain its resources'
