"""What test_in_a_browser.py shares with other tests."""

import shutil

from fenceline.config.adopt import acceptance

BROWSER = next((path for name in acceptance._BROWSERS if (path := shutil.which(name))), None)
