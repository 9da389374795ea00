"""The name under which pip installs Fenceline."""

#: Another project owns the name "fenceline" on PyPI.
DISTRIBUTION = "pytest-fenceline"
