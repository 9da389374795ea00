"""The constraints and fencing levels of a Pacemaker configuration."""
