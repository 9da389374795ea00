"""The options and help texts of the subcommands. These modules import little, so that ``--help`` is quick."""
