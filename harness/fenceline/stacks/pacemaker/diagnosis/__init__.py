"""Why a Pacemaker cluster failed."""
