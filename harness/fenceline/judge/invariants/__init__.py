"""The shipped invariants. Each is a function over a ``History`` that registers itself with ``@invariant``."""
