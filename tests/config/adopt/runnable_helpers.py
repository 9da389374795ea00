"""What test_runnable.py shares with other tests."""

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources


def adopt(files, **options):
    return make_project(classify_sources([Source(name, text) for name, text in files.items()]), **options)
