"""The subcommands of ``fenceline``. Each function takes the parsed arguments and returns the exit status."""
