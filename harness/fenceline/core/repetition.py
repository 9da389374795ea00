"""What distinguishes the repetitions of a scenario."""

#: The pytest parameter of a repeated scenario, which counts from 1.
REPETITION_PARAMETER = "fenceline_repetition"


def repetition_seed(session_seed: int, repetition: int) -> int:
    """Return the seed of a repetition. Each has its own, counted up from the session's."""
    return session_seed + repetition - 1
