# a text is compared whatever its letters, a version part by part; who has no attribute is in no order
topology:
  services.text.domain.nodes: [beta, alpha]
  services.version.domain.nodes: [beta]
  services.missing.domain.nodes: [alpha, beta]
  services.weighed.domain.nodes: [beta, alpha]
  services.parameter.domain.nodes: [alpha, beta]
notes: ['rsc_location l3 \(missing\): without effect', 'rsc_location l4 \(kind\): without effect: it matches none of the nodes', 'rsc_location l6 \(parameter\): not expressed']
without: ['rsc_location l[125]']
