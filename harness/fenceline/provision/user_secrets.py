"""Finds the secrets that a playbook or script gives to its machines, so that every run can mask them."""

from __future__ import annotations

import argparse
import contextlib
import re
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from datetime import date
from itertools import pairwise
from pathlib import Path

import yaml

from fenceline.bring_up.cluster import BuiltCluster
from fenceline.cluster.logs import print_files
from fenceline.core.masking import Secrets
from fenceline.core.paths import create_file
from fenceline.core.places import cache_dir
from fenceline.model.installation.provision import Provision
from fenceline.model.installation.provision_cache import input_files
from fenceline.model.saved_secrets import secrets_in

#: An encrypted file or ``!vault`` value (Ansible's documentation, "Format of files encrypted with Ansible Vault").
_CIPHERTEXT = re.compile(rb"\$ANSIBLE_VAULT;[\d.]+;\S+(?:\s+[0-9a-f]+(?=\s|\Z))+")
#: The lines of a YAML file that hold no value.
_STRUCTURE = re.compile(r"\W*|(- )?[\w.-]+:( [|>]-?)?")
_MAX_FILE_BYTES, _TIMEOUT_S = 16 * 2**20, 600
_PRINT_SETTINGS = f"{print_files('ini', 'env', 'json', 'toml', 'xml', 'properties')} | head -c {_MAX_FILE_BYTES}"


def vault_values(provision: Provision, search_paths: Iterable[str], scratch: Path) -> set[str]:
    """Return each line of each value that the playbook can decrypt. ``scratch`` is a folder for the plain text."""
    tops = {(provision.working_folder / path).resolve() for path in search_paths}
    hidden = set(provision.working_folder.glob(".*")) - {cache_dir()}  # the input files leave such folders out
    tops |= {path for path in hidden if path.name not in (".git", ".fenceline") and not (path / "pyvenv.cfg").exists()}
    files = {*input_files(provision).values(), *(file for top in tops for file in (top, *top.rglob("*")))}
    ciphertexts = {
        b"\n".join(match.split())
        for file in files
        if provision.ansible and file.is_file() and file.stat().st_size <= _MAX_FILE_BYTES
        for match in _CIPHERTEXT.findall(file.read_bytes())
    }
    values = (value for text in _decrypted(provision, ciphertexts, scratch) for value in _values_in(text))
    lines = (line.strip() for value in values for line in value.splitlines())
    return {line for line in lines if not _STRUCTURE.fullmatch(line)}


def _decrypted(provision: Provision, ciphertexts: Iterable[bytes], scratch: Path) -> Iterator[str]:
    parser = argparse.ArgumentParser(add_help=False)
    parser.add_argument("--vault-id", "--vault-password-file", "--vault-pass-file", action="append", default=[])
    options = [f"--vault-id={source}" for source in parser.parse_known_args(provision.arguments)[0].vault_id]
    with tempfile.TemporaryDirectory(dir=scratch) as folder:
        pending = [create_file(Path(folder), str(number), text, 0o600) for number, text in enumerate(ciphertexts)]
        while pending:
            subprocess.run(
                ["ansible-vault", "decrypt", *options, *pending],
                cwd=provision.working_folder,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                start_new_session=True,  # without a terminal, it cannot ask for a password
                timeout=_TIMEOUT_S,
                check=False,
            )
            encrypted = [path for path in pending if _CIPHERTEXT.match(path.read_bytes())]
            yield from (path.read_text(errors="replace") for path in pending if path not in encrypted)
            # It stops at a vault with another password, such as that for production. The playbook cannot use that one.
            pending = encrypted[1:]


def _values_in(text: str) -> Iterator[str]:
    """Yield ``text``, the secrets that it names, and its values without their keys: YAML, JSON or NAME=value."""
    yield from (text, *Secrets([("vault", text)]).values)
    yield from (value.strip("'\"") for value in re.findall(r"(?m)^(?:export )?[\w.-]+ ?= ?(.*\S)", text))
    with contextlib.suppress(yaml.YAMLError):
        for before, token in pairwise(yaml.scan(re.sub(r"(?m)^\t+", "", text))):
            if isinstance(token, yaml.ScalarToken) and not isinstance(before, yaml.KeyToken):
                yield token.value
                yield from _as_ansible_reads(token)


def _as_ansible_reads(token: yaml.ScalarToken) -> Iterator[str]:
    """Yield a number or a date as a template renders it. Ansible reads YAML 1.1, in which 0123456 is 42798."""
    with contextlib.suppress(yaml.YAMLError, ValueError):
        value = yaml.safe_load(token.value) if token.plain else None
        if isinstance(value, int | float | date) and not isinstance(value, bool):
            yield str(value)


def configured_secrets(cluster: BuiltCluster, cluster_files: Mapping[str, str]) -> set[str]:
    """Return the secrets that ``Secrets`` recognises in the variables, the machines' /etc and ``cluster_files``."""
    assert cluster.topology.provision is not None
    files = defaultdict(str, cluster_files, variables=yaml.safe_dump(cluster.topology.provision.variables))
    for node in cluster.topology.provisioned_nodes:
        output = cluster.session(node).run(_PRINT_SETTINGS, _TIMEOUT_S, check=False).out
        for path, _, text in (line.partition(":") for line in output.splitlines()):
            files[node + path] += f"{text}\n"
    named = secrets_in({"variables": cluster.topology.provision.variables})
    return Secrets(files.items()).distinctive | named.values
