"""Shipped and user-defined profiles, which select the faults to generate."""

from __future__ import annotations

import pytest

from fenceline.chaos.profile import ProfileError, families, known_profiles, load_profile
from fenceline.faults import FAULTS
from tests.plugin_helpers import CHECKOUT

SHIPPED = ["admin", "everything", "fencing", "load", "network", "power", "sites", "storage", "time"]


def test_every_shipped_profile_selects_faults():
    assert sorted(known_profiles()) == SHIPPED
    for name in SHIPPED:
        assert load_profile(name).weights() and load_profile(name).description


def test_everything_selects_all_faults_except_seeded_defects():
    assert set(load_profile("everything").weights()) == {
        name
        for name, cls in FAULTS.items()
        if not hasattr(cls, "not_in_chaos") and cls.__module__.startswith("fenceline.faults.")
    }


def test_no_shipped_profile_selects_a_seeded_defect():
    defects = {name for name in FAULTS if hasattr(FAULTS[name], "not_in_chaos")}
    assert {"fence-device-lies", "vip-stranger", "manual-fencing"} <= defects
    for name in SHIPPED:
        assert not defects & set(load_profile(name).weights())


def test_a_family_weight_is_divided_and_a_fault_weight_overrides_it(tmp_path):
    path = tmp_path / "mine.yaml"
    path.write_text("families: {time: 3}\nfaults: {clock-step: 0, stun: 2}\ninterval: [1s, 2s]\n")
    assert load_profile(str(path)).weights() == {"clock-drift": 1.0, "clock-strobe": 1.0, "stun": 2.0}
    assert load_profile("mine", [tmp_path]).interval == (1.0, 2.0)


@pytest.mark.parametrize(
    ("text", "location"),
    [
        ("families: {tyme: 1}\n", "families: no family 'tyme'; the nearest: time"),
        ("faults: {stum: 1}\n", "faults: no fault 'stum'; the nearest: stun"),
        ("families: {time: -1}\n", "families: time: a weight is 0 or more"),
        ("families: {time: 0}\n", "the profile selects no fault"),
        ("families: {time: 1}\nduration: [5s, 2s]\n", "duration: give a minimum and a maximum"),
        ("families: {time: 1}\nmode: soft\n", "mode:"),
        ("families: {time: 1}\nmax_active: 0\n", "max_active:"),
        ("families: [time]\n", "families:"),
    ],
)
def test_an_error_names_its_location(tmp_path, text, location):
    path = tmp_path / "bad.yaml"
    path.write_text(text)
    with pytest.raises(ProfileError) as error:
        load_profile(str(path))
    assert str(path) in error.value.message and location in error.value.message


def test_an_unknown_profile_error_lists_the_known_ones():
    with pytest.raises(ProfileError, match=r"no profile 'netwrok': .*admin, everything.*do you mean network\?"):
        load_profile("netwrok")


def test_the_expected_families_exist():
    assert {"network", "node", "storage", "fencing", "administration", "time"} <= set(families())


@pytest.mark.parametrize("name", ["power.yml", "power.YAML"])
def test_a_profile_with_another_suffix_hides_the_shipped_one(tmp_path, name):
    (tmp_path / name).write_text("faults: {stun: 1}")
    assert list(load_profile("power", [tmp_path]).weights()) == ["stun"]
    assert list(load_profile(str(tmp_path / name)).weights()) == ["stun"]


def test_the_shipped_profiles_of_a_checkout_are_no_near_misses():
    assert all(load_profile(name, [CHECKOUT / "profiles"]).description for name in known_profiles())


@pytest.mark.parametrize("name", ["tests/profiles/power.yaml", "profiles/Power.yaml", "profile/power.yaml"])
def test_a_misnamed_profile_is_not_skipped_for_the_shipped_one(tmp_path, name):
    (tmp_path / name).parent.mkdir(parents=True)
    (tmp_path / name).write_text("faults: {stun: 1}")
    with pytest.raises(ProfileError, match="would be ignored"):
        load_profile("power", [tmp_path / "profiles"])
    (tmp_path / name).write_text("hosts: all")
    assert load_profile("power", [tmp_path / "profiles"]).description
