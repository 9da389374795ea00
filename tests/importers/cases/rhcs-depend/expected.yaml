topology:
  services.web.after: [db]
  services.mail.after: [db]
  services.web.domain.nodes: [beta, alpha]
notes: ['mail: depend_mode=soft: not expressed: it is stopped when db stops', 'beta: priority 150 is not between 1 and 100']
without: [does not exist, no service uses it, 'rsc_order']
