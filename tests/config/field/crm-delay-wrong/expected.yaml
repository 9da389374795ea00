findings:
- [crm.txt:6]
topology:
  services.site.domain.failback: false
