"""An example Fenceline plug-in for Patroni with etcd. It adds a stack, an application, a fault and an invariant."""
