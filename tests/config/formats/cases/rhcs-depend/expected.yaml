topology:
  services.web.after:
  - db
  services.mail.after:
  - db
  services.web.domain.nodes:
  - beta
  - alpha
