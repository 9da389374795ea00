"""Any HA service with a leader, as the user declares it."""
