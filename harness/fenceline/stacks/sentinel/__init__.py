"""Redis Sentinel, which manages Redis."""
