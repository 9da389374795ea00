"""What test_field.py shares with other tests."""

from pathlib import Path

from fenceline.config.formats.source import Source, decode_source
from fenceline.config.source.input_files import classify_sources

FIELD = Path(__file__).parent / "field"


def input_files(folder):
    return classify_sources(
        [
            Source(str(path.relative_to(folder)), decode_source(str(path), path.read_bytes()).text)
            for path in sorted(folder.rglob("*"))
            if path.is_file() and path.name != "expected.yaml"
        ]
    )
