"""Parsers that turn configuration text into trees with line numbers. They know nothing of topologies."""
