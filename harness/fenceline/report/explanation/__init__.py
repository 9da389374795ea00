"""Why a run failed: a short account that is built from its events, and the commands to examine it further."""
