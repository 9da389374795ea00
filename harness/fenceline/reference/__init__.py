"""Generators of the reference pages. Each module prints one page as Markdown when it is run with ``python -m``.

``steps``, ``faults``, ``invariants`` and ``impacts`` produce the pages of the same names in ``docs/reference/``.
"""
