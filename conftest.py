"""Marks pytest's root folder. The plugin ``fenceline.plugin`` (see pyproject.toml) provides the steps and fixtures."""
