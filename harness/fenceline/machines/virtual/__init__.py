"""Machines in virtual time: User-Mode Linux in time-travel mode; see docs/explanation/virtual-time.md."""
