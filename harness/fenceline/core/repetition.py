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


def phase_of(repetition: int) -> float:
    """Return the share of the heartbeat's interval by which ``repetition`` starts later: 0, 1/2, 1/4, 3/4, 1/8, ...

    This is van der Corput's sequence. It is evenly spread however many repetitions follow, so a replay needs no count.
    """
    bits = f"{repetition - 1:b}"
    return int(bits[::-1], 2) / (1 << len(bits))


def boot_repetition(repetition: int) -> int:
    """Return the repetition with whose seed the simulation of ``repetition`` forms its cluster."""
    return repetition - (repetition - 1) % RUNS_PER_BOOT
