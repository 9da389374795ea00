"""Convert cluster configuration files to a topology, with a note for everything that is lost or changed."""
