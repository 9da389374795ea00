"""What test_tools.py shares with other tests."""

import pytest

from fenceline.config.source.tools import find_tools

TOOLS = find_tools()
in_image = pytest.mark.skipif(TOOLS is None, reason="needs the guest image (fenceline image build) and the sandbox")
