topology:
  services.g.group.1.name: nfs-server
  services.g.group.2.kind: export
  services.g.group.3.kind: vip
  services.g.client.node: storage-client
