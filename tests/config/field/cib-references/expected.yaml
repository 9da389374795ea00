findings: []
topology:
  services.mail.domain.nodes: [a, b]
  services.mail.domain.ordered: true
  services.dns-ip.domain.nodes: [a, b]
  services.dns-ip.apart_from: [mail]
