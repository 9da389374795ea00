"""The step definitions that ship with Fenceline.

They are registered through the ``fenceline.steps`` entry point, so pytest finds them for any feature file.
"""
