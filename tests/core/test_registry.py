"""The plug-in registries."""

from __future__ import annotations

import re
import sys
from importlib.metadata import EntryPoint

import pytest

from fenceline.core import registry
from fenceline.core.errors import HostError
from fenceline.core.registry import Registry
from fenceline.model.stack import STACKS, default_stack


@pytest.fixture
def plug_in(tmp_path, monkeypatch):
    """Return a function that installs modules, given as source text, as entry points."""
    folder = tmp_path / "coffee"
    folder.mkdir()
    monkeypatch.syspath_prepend(str(tmp_path))

    def make(points=("coffee",), **modules: str) -> Registry:
        registry.modules.cache_clear()
        for name, text in {"__init__": "", **modules}.items():
            (folder / f"{name}.py").write_text(text)
        loaded = Registry("fault")
        monkeypatch.setattr(
            registry, "entry_points", lambda group: [EntryPoint(point, point, group) for point in points]
        )
        module = type(sys)("coffee_registry")
        module.FOUND = loaded
        monkeypatch.setitem(sys.modules, "coffee_registry", module)
        return loaded

    yield make
    registry.modules.cache_clear()
    for name in [name for name in sys.modules if name.split(".")[0] == "coffee"]:
        del sys.modules[name]


def test_registered_items_are_found_by_name(plug_in):
    loaded = plug_in(
        one="from coffee_registry import FOUND\nFOUND.register('spilled', 1)",
        two="from coffee_registry import FOUND\nFOUND.register('cold', 2)",
    )
    assert list(loaded) == ["cold", "spilled"]
    assert loaded["spilled"] == loaded.find("spilled") == 1


def test_entry_points_are_imported_lazily(plug_in):
    loaded = plug_in(one="raise RuntimeError")
    assert loaded.register("here", 1) == 1
    assert "coffee" not in sys.modules


def test_a_duplicate_name_is_refused_with_both_sources(plug_in):
    text = "from coffee_registry import FOUND\nFOUND.register('spilled', 1)"
    loaded = plug_in(points=("coffee.one", "coffee.two"), one=text, two=text)
    with pytest.raises(HostError, match=r"'spilled' is registered twice: by coffee.one and by coffee.two"):
        list(loaded)


def test_a_plug_in_that_cannot_be_imported_is_named_with_its_error(plug_in):
    loaded = plug_in(one="import nothing_of_that_name")
    for _ in range(2):  # the error is raised again on a second access
        with pytest.raises(HostError, match="plug-in 'coffee' of coffee can't be imported: ModuleNotFoundError"):
            len(loaded)


def test_a_plug_in_is_not_blamed_for_its_dependencys_error(plug_in):
    plug_in(one="from fenceline.core.errors import HostError\nraise HostError('the fault of another')")
    with pytest.raises(HostError, match="^the fault of another$"):
        registry.modules("step")


def test_an_unknown_name_gets_the_nearest_ones(plug_in):
    loaded = plug_in(one="from coffee_registry import FOUND\nfor n in ('spilled', 'cold'): FOUND.register(n, n)")
    with pytest.raises(KeyError, match="no fault 'spiled'; the nearest: spilled"):
        loaded.find("spiled")
    with pytest.raises(KeyError, match="no fault 'zzz'; there are cold, spilled"):
        loaded.find("zzz")


def test_modules_are_named_and_imported(plug_in):
    plug_in(one="", two="")
    assert registry.modules("step") == ("coffee", "coffee.one", "coffee.two")
    assert "coffee.two" in sys.modules


def test_a_module_that_cannot_be_imported_is_named_with_its_error(plug_in):
    plug_in(one="import nothing_of_that_name")
    with pytest.raises(HostError, match="the step plug-in 'coffee' of coffee can't be imported: ModuleNotFoundError"):
        registry.modules("step")


def test_a_stale_checkout_is_named_in_every_error(plug_in):
    assert registry.stale_checkout() == ""  # this checkout is up to date
    loaded = plug_in(one="from coffee_registry import FOUND\nFOUND.register('cold', 2)")
    root = registry.Path(registry.__file__).parents[3]
    stale = rf"the entry points of {root} are not installed .+ \(missing: .*iscsi.*\): pip install -e {root}$"
    with pytest.raises(KeyError, match=rf"no fault 'zzz'; there are cold; {stale[:-1]}"):
        loaded.find("zzz")
    assert re.fullmatch(
        rf"no installed plug-in provides the fault 'zzz'; there are cold; {stale}", loaded.not_installed_message("zzz")
    )
    with pytest.raises(HostError, match=f"there is no fault: {stale}"):
        len(plug_in(points=()))


def test_the_default_stack_is_a_plug_in_too(monkeypatch):
    monkeypatch.setattr(STACKS, "_items", {})
    with pytest.raises(HostError, match="no installed plug-in provides the default stack"):
        default_stack()
