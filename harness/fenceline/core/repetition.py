"""What distinguishes the repetitions of a scenario."""

#: The pytest parameter of a repeated scenario, which counts from 1.
REPETITION_PARAMETER = "fenceline_repetition"
#: How many repetitions or episodes in virtual time start from one formed cluster.
RUNS_PER_BOOT = 10
#: The reason with which pytest skips a repetition that does not fit into ``--fenceline-time-budget``.
OUT_OF_TIME = "the time budget is used up"


def repetition_seed(session_seed: int, repetition: int) -> int:
    """Return the seed of a repetition. Each has its own, counted up from the session's."""
    return session_seed + repetition - 1


def boot_repetition(repetition: int) -> int:
    """Return the repetition with whose seed the simulation of ``repetition`` forms its cluster."""
    return repetition - (repetition - 1) % RUNS_PER_BOOT
