"""Locations in input files."""

import copy

from fenceline.config.formats.source import Location


def test_a_copied_location_keeps_its_file_and_line():
    location = copy.deepcopy(Location("cib.xml", 7))
    assert (location, location.file, location.line) == ("cib.xml:7", "cib.xml", 7)
