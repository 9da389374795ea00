findings:
- [build.sh:43]
topology:
  services.mail.domain.nodes: [mx1, mx2, mx3]
