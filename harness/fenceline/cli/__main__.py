"""Lets ``python -m fenceline.cli`` run the command."""

import sys

from fenceline.cli import main

sys.exit(main())
