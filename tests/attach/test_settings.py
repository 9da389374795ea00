"""Where attach.yaml is found."""

import pytest
import yaml

from fenceline.attach.settings import AttachError, load_settings
from tests.attach.sample import settings


@pytest.mark.parametrize("name", ["attach.yaml", "attach.yml", "attach.YAML"])
def test_the_settings_may_have_any_suffix_of_yaml(tmp_path, name):
    (tmp_path / "attach.bak").write_text("not the settings")
    with pytest.raises(AttachError, match="there is no attach.yaml"):
        load_settings(tmp_path)
    (tmp_path / name).write_text(yaml.safe_dump(settings().model_dump(mode="json", exclude_defaults=True)))
    assert load_settings(tmp_path) == settings()
