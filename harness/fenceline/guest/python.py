"""Where a machine that Fenceline has not built keeps its Python. All that runs there works with Python 3.6."""

#: A shell command that prints the interpreter's path. Enterprise Linux 8 has only the second.
FIND_PYTHON = "command -v python3 || command -v /usr/libexec/platform-python"
