"""Convert cluster configuration files to a topology, with a note for everything that is lost or changed.

The *source* is that configuration. In a note, "not expressed" means that the topology leaves the setting out.
"""
