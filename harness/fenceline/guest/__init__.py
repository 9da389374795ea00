"""The seed disk that configures a guest at boot, SSH access to the guest, and the programs that run inside it."""
