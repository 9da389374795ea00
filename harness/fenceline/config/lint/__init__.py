"""The configuration linter.

Each sub-package has the rules for one product. The modules at this level are the framework (start with ``diagnostic``)
and helpers that several products share.
"""
