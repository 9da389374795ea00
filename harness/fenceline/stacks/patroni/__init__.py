"""Patroni with etcd, which manages PostgreSQL."""
