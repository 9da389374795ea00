"""``fenceline compare``: a project's scenarios before and after a change, and the rollout that leads there."""
