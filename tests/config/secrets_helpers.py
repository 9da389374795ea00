"""What test_secrets.py shares with other tests."""

from fenceline.config.source import tools


def write_input(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return str(folder)


class RecordingTools:
    """Records what the cluster's tools, and so their cache, would be given."""

    def __init__(self):
        self.files = []

    def run(self, script, files):
        self.files.append(dict(files))
        raise tools.ToolsError("not here")
