"""Facilities of the host: processes, network namespaces, rootless mode and the sandbox."""
