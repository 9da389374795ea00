"""The seed that configures a guest, SSH access to it, and the programs that run inside it."""
