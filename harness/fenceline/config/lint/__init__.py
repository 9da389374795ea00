"""The rules, a module a subject; see ``fenceline.config.lint.diagnostic``."""
