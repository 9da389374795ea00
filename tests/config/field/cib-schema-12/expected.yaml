findings:
- [cib.xml:70]
topology:
  services.sql.domain.nodes: [sql-1, sql-2]
made:
  adopted/files/usr/lib/stonith/plugins/external/riloe: ["gethosts)", "sql-1) H="]
