"""A static interpreter for shell scripts, which finds their commands without running them."""
