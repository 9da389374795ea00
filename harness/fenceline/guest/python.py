"""Where a machine that Fenceline has not built keeps its Python. All that runs there works with Python 3.6."""

#: A shell command that prints the interpreter's path. Enterprise Linux 8 has only the second.
PYTHON_COMMAND = "command -v python3 || command -v /usr/libexec/platform-python"
#: The same with all links followed, for making a link: at a later boot, ``python3`` may be that very link.
FIND_PYTHON = f'readlink -f "$({PYTHON_COMMAND})"'
