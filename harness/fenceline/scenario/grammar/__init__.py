"""The grammar that all steps share. It finds the one definition that a step's text means.

``tokens`` reduces a text to its terms and arguments, with the tables in ``vocabulary``. ``forms`` does the same for the
definitions, and ``reader`` compares the two.
"""
