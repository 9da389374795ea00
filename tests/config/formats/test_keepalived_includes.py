"""The includes of keepalived.conf, among the files that lint and adopt are given."""

from __future__ import annotations

import pytest

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.keepalived.includes import expand_includes
from fenceline.config.formats.keepalived.preprocessor import split_by_director
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources

FILES = {"lb1/d/b.conf": "b", "lb1/d/a.conf": "a", "lb1/d/.hidden.conf": "hidden", "lb1/x/a.conf": "x"}


def expanded(files, others=()):
    sources = expand_includes([Source(*file) for file in files.items()], [Source(*file) for file in others])
    return {source.name: source for source in sources}


@pytest.mark.parametrize(
    ("main", "expected"),
    [
        ("include /etc/keepalived/d/*.conf", "a b"),
        ("includea /opt/keepalived/d/{b,a}.conf", "b a"),
        ("includer {x/a,d/{[b-z],missing}}.conf ! a comment", "x b"),
        ("include ${_PWD}/x/?.conf", "x"),
        ("block { include x/a.conf\n}", "block { x }"),
        ('include "x/a.conf"', 'include "x/a.conf"'),
        ("include_check d/a.conf", "include_check d/a.conf"),
    ],
)
def test_each_form_of_include_is_expanded(main, expected):
    assert expanded(FILES | {"lb1/keepalived.conf": main})["lb1/keepalived.conf"].text.split() == expected.split()


def test_a_path_is_relative_to_the_file_that_has_it_and_lines_keep_their_locations():
    files = FILES | {"lb1/keepalived.conf": "include d/main", "lb1/d/main": "include a.conf\ninclude ../x/a.conf"}
    main = expanded(files)["lb1/keepalived.conf"]
    lines = {text: main.at(number) for number, text in enumerate(main.lines, 1) if text}
    assert lines == {"a": "lb1/d/a.conf:1", "x": "lb1/x/a.conf:1"}


def test_a_director_does_not_get_a_file_that_only_another_one_has():
    main = "include /etc/keepalived/conf.d/*.conf"
    sources = expanded({"lb1/keepalived.conf": main, "lb2/keepalived.conf": main, "lb2/conf.d/web.conf": "web"})
    assert {name: source.text.strip() for name, source in sources.items()} == {
        "lb1/keepalived.conf": main,
        "lb2/keepalived.conf": "web",
    }


def test_the_file_of_an_application_is_not_included_for_its_name():
    main = "include /etc/keepalived/conf.d/*.conf"
    assert expanded({"keepalived.conf": main}, [("nginx/conf.d/site.conf", "site")])["keepalived.conf"].text == main


def test_a_file_that_is_included_on_a_condition_may_have_its_own():
    main = expanded({"keepalived.conf": "@a include f\n@b b", "f": "@a both\n@^a never\nplain"})["keepalived.conf"]
    assert {name: file.text.split() for name, file in split_by_director(main)} == {"a": ["both", "plain"], "b": ["b"]}


@pytest.mark.integration
@pytest.mark.parametrize(
    "options",
    [
        " dev eth0",
        pytest.param("", marks=pytest.mark.xfail(strict=True, reason="a file of one word is masked as a key")),
    ],
)
def test_included_instances_and_addresses_are_adopted_and_linted(options):
    sources = []
    for name, router_id in {"lb1": 50, "lb2": 51}.items():
        instance = (
            f"vrrp_instance web {{\n interface eth0\n virtual_router_id {router_id}\n"
            " virtual_ipaddress {\n  include ../addresses\n }\n}\n"
        )
        sources.append(Source(f"{name}/keepalived.conf", "include /etc/keepalived/conf.d/*.conf\n"))
        sources.append(Source(f"{name}/conf.d/web.conf", instance))
        sources.append(Source(f"{name}/addresses", f"192.168.5.50/24{options}\n"))
    project = make_project(classify_sources(sources))
    assert list(project.real_addresses.values()) == ["192.168.5.50"]
    assert any("lb2/conf.d/web.conf:3" in diagnostic.locations for diagnostic in project.diagnostics)


@pytest.mark.integration
def test_an_include_without_a_file_is_named_as_not_tested():
    text = "vrrp_instance web {\n interface eth0\n virtual_ipaddress {\n 10.0.0.9/24\n }\n}\ninclude conf.d/*.conf\n"
    project = make_project(classify_sources([Source("keepalived.conf", text)]))
    assert sum("conf.d/*.conf" in entry for entry in project.topology.not_tested) == 1
