findings: []
says:
- [crm.txt:8, stood in, booth-site]
made:
  adopted/setup.sh: [crm_ticket --ticket ticket-ledger --grant --force]
