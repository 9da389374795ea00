"""The processes and hosts that run episodes and scenarios for a client."""
