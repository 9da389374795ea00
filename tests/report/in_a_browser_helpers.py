"""What test_in_a_browser.py shares with other tests."""

import shutil

from fenceline.signoff.page import BROWSERS

BROWSER = next((path for name in BROWSERS if (path := shutil.which(name))), None)
