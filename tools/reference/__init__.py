"""Generators of the reference pages. Each prints one page as Markdown when it is run with ``python -m``.

The page in ``docs/reference/`` is named after its module. ``step_examples`` only supplies content.
"""
