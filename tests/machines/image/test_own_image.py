"""Runs the main scenario on libvirt machines with a third-party disk image.

This takes half an hour on two cores without KVM, so it runs only if FENCELINE_OWN_IMAGE is set. Its value is the path
of a disk, or "make" for a stock Debian 13 that ``own_image.sh`` builds.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.machines.image.apt import release_sources

IMAGE = os.environ.get("FENCELINE_OWN_IMAGE", "")
FEATURE = '''\
Feature: A custom image
  Scenario: Heartbeat cut triggers fence then relocate
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-01: &own {{memory: 1G, guest: {{image: {image}}}}}
        rs-02: *own
      """
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
'''


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0 or not IMAGE, reason='needs root, and a disk or "make" in FENCELINE_OWN_IMAGE')
def test_nodes_run_a_third_party_image(tmp_path):
    image = Path(IMAGE)
    if IMAGE == "make":
        image = tmp_path / "trixie.raw"
        subprocess.run(
            [Path(__file__).with_name("own_image.sh"), image, *release_sources("trixie")],
            check=True,
            timeout=3600,
        )
    (tmp_path / "own.feature").write_text(FEATURE.format(image=image))
    options = ["--driver=libvirt", "--time-scale=10", f"--fenceline-allow-path={image}"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "own.feature", *options],
        cwd=tmp_path,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=3600,
        check=False,
    )
    assert done.returncode == 0, done.stdout[-4000:]
