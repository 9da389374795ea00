"""The values of an Ansible vault are found, whatever their names are."""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
import sys

import pytest

from fenceline.core.masking import KnownSecrets, mask_error, mask_value
from fenceline.model.installation.provision import Provision
from fenceline.provision.user_secrets import _values_in, vault_values


@pytest.mark.integration
@pytest.mark.skipif(shutil.which("ansible-vault") is None, reason="no Ansible: apt-get install ansible")
def test_files_and_inline_values_are_decrypted_beside_a_vault_with_another_password(tmp_path):
    def encrypted(text: str, key: str, *command: str) -> str:
        (tmp_path / key).write_text(key)
        arguments = ["ansible-vault", *command, f"--vault-password-file={key}"]
        return subprocess.run(arguments, cwd=tmp_path, input=text, text=True, capture_output=True, check=True).stdout

    (tmp_path / ".hidden").mkdir()
    (tmp_path / ".hidden/vault.yml").write_text(
        encrypted("colour: [MARKER&one]\nport: 80\npin: k7x\n", "key", "encrypt")
    )
    (tmp_path / "production.yml").write_text(encrypted("a: UNUSED-value", "other-key", "encrypt"))
    (tmp_path / "site.yml").write_text(
        encrypted("MARKER: {two", "key", "encrypt_string", "--stdin-name=x") + "\nabc: 1"
    )
    provision = Provision(ansible=str(tmp_path / "site.yml"), arguments=("--vault-password-file", "key", "-v"))
    before = set(tmp_path.iterdir())
    secrets = KnownSecrets(vault_values(provision, (), tmp_path))
    assert secrets.mask("colour 80 MARKER&one MARKER&amp;one MARKER%26one MARKER: {two") == "colour 80" + " ..." * 4
    assert secrets.mask("got k7x at port 80, and password: 80") == "got ... at port 80, and password: ..."
    assert set(tmp_path.iterdir()) == before


@pytest.mark.parametrize(
    ("secret", "shown"),
    [
        ("MRKumläut77", r"MRKuml\xc3\xa4ut77"),
        ("MRKumläut77", r"MRKuml\u00e4ut77"),
        ("MRK\\back", r"MRK\x5cback"),
        ("MRK'7\"x9", "MRK\\'7\"x9"),
        ("MRKlong-0123456789-end", "MRKl...23456789-end"),
        ("MRK'7x9", r"MRK'\''7x9"),
        ("MRK'7x9", shlex.quote("MRK'7x9")[1:-1]),
        ("MRK'7x9", "MRK''7x9"),
        ("MRK 7 x9", "MRK+7+x9"),
        ('MRK"ä\\7', repr(json.dumps('MRK"ä\\7'))[2:-2]),
        ("MRK-horse-battery", "MRK-horse- [...]"),
    ],
)
def test_an_escaped_or_abbreviated_secret_is_masked(secret, shown):
    assert KnownSecrets([secret]).mask(f"got {shown} here") == "got ... here"


@pytest.mark.integration
def test_a_secret_that_pytests_diff_has_cut_is_masked(tmp_path):
    secret = "MRKplain7Qz81xWvTq55"
    (tmp_path / "pytest.ini").touch()
    (tmp_path / "test_diff.py").write_text(
        f"TEXT = 'x' * 50 + {secret!r} + 'y' * 50\n"
        "def test_start(): assert TEXT[:70] + 'a' == TEXT[:70] + 'b'\n"
        "def test_end(): assert 'a' + TEXT[50:] == 'b' + TEXT[50:]\n"
    )
    environment = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest"]
    output = subprocess.run(command, cwd=tmp_path, env=environment, text=True, capture_output=True, timeout=60).stdout
    assert "z81xWvTq55a" in output and "aMRKplain7\n" in output
    masked = KnownSecrets([secret]).mask(output)
    assert "+ ...a" in masked and "Tq55" not in masked and "MRK" not in masked


def test_a_name_that_is_a_piece_of_a_secret_stays_outside_a_diff():
    assert KnownSecrets(["database01-MRK7"]).mask("- database01 is lost") == "- database01 is lost"


def test_the_quotes_around_a_secret_and_similar_words_stay():
    assert KnownSecrets(["'MRK7'", "rs_01"]).mask("""<a b="'MRK7'"/> rs-01""") == '<a b="..."/> rs-01'


@pytest.mark.parametrize("text", ["A=1\nexport LICENCE='MRK7x9'\n", '{\n\t"licence": "MRK7x9"\n}'])
def test_the_values_of_an_encrypted_file_that_is_not_yaml_are_found(text):
    assert "MRK7x9" in set(_values_in(text))


@pytest.mark.parametrize(
    ("written", "rendered"),
    [
        ("0123456", "42798"),
        ("0xC0FFEE", "12648430"),
        ("12_34_56", "123456"),
        ("12:34:56", "45296"),
        ("471.10", "471.1"),
    ],
)
def test_a_value_is_also_masked_as_ansible_renders_it(written, rendered):
    secrets = KnownSecrets(_values_in(f"not_a_date: 2024-13-45\npin: {written}\n"))
    assert secrets.mask(f"got {written} and {rendered}") == "got ... and ..."
    assert rendered not in set(_values_in(f"pin: '{written}'\n"))


@pytest.mark.parametrize(
    "command",
    [
        "redis-cli AUTH {}",
        "redis-cli -h db -p 6379 auth '{}' 2>&1",
        "echo redis-cli AUTH {}; true",
        "redis-cli AUTH default {}",
        "valkey-cli HELLO 3 AUTH app {}",
        "echo 'AUTH {}' | redis-cli",
        "echo AUTH app {} | redis-cli",
    ],
)
def test_the_password_of_a_redis_command_is_masked_from_its_step_on(command):
    secrets = KnownSecrets()
    shown = secrets.learn_and_remove(f'the command "{command.format("MRK7x9")}" is run on the standby')
    assert "MRK" not in shown and shown.endswith('" is run on the standby')
    assert secrets.mask("default got MRK7x9 2 times") == "default got ... 2 times"


def test_a_message_that_is_made_from_attributes_is_masked():
    error = subprocess.CalledProcessError(1, ["login", "MRK7x9"])
    mask_error(error, KnownSecrets(["MRK7x9"]).mask)
    assert "MRK" not in str(error)


def test_a_subclass_of_str_is_masked():
    class Text(str):
        pass

    secret, other = mask_value([Text("MRK7x9"), Text("other")], KnownSecrets(["MRK7x9"]).mask)
    assert secret == "..." and isinstance(other, Text)
