"""The faults that Fenceline can inject, and the framework that injects and heals them.

Each fault is one class in a sub-package. The registry finds it through the ``fenceline.faults`` entry point. See
``fenceline.faults.base.Fault`` for what a fault class provides.
"""

from fenceline.faults.base import FAULTS, Fault, FaultControl, duration_of, make_fault
from fenceline.faults.state import ActiveFault

__all__ = ["FAULTS", "ActiveFault", "Fault", "FaultControl", "duration_of", "make_fault"]
