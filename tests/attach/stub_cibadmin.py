"""A stub of cibadmin for the file $CIB_file. It knows --query, and --modify and --delete with --xpath."""

import os
import sys
from xml.etree import ElementTree as ET


def merge(target, update):
    target.attrib.update(update.attrib)
    for child in update:
        same = [each for each in target if (each.tag, each.get("id")) == (child.tag, child.get("id"))]
        merge(same[0], child) if same else target.append(child)


def main(action, *arguments):
    options, document = dict(zip(arguments[::2], arguments[1::2], strict=True)), ET.Element("document")
    document.append(ET.parse(os.environ["CIB_file"]).getroot())  # noqa: SIM112
    path, must_be_empty, _ = options.get("--xpath", "//" + options.get("--scope", "cib")).partition("[not(*)]")
    match = document.find(f".{path}")
    if match is None or (must_be_empty and len(match)):
        return 105
    if action == "--query":
        print(ET.tostring(match, "unicode"))
    elif action == "--modify":
        merge(match, ET.fromstring(options["--xml-text"]))
    else:
        document.find(f".{path}/..").remove(match)
    ET.ElementTree(document[0]).write(os.environ["CIB_file"])  # noqa: SIM112
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
