"""The commands that prepare a host."""

import base64

from fenceline.cli import main
from fenceline.guest.user_image import smbios_credentials


def test_image_unit_prints_what_a_newer_systemd_gets_from_the_firmware(capsys):
    assert main(["image", "unit"]) == 0
    assert base64.b64decode(smbios_credentials()[0].partition("=")[2]).decode() == capsys.readouterr().out
