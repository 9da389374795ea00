"""The Python API: ``Scenario``, the checks behind it, and the decorators for step definitions."""
