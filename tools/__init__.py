"""Programs for Fenceline's developers. They are not part of the wheel."""
