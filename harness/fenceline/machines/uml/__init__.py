"""The driver for User-Mode Linux machines in real time."""
