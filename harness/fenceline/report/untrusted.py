"""Text, pictures and Allure results that another host produced, made safe to show in a terminal or a browser."""

from __future__ import annotations

import html
import json
import re
import xml.etree.ElementTree as ET
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from fenceline.core.paths import create_file
from fenceline.report.allure_files import GATED_FOLDER, RUN_FOLDER, WITHOUT_TREND, hidden_parameter

_MAX_FILE_BYTES = 16 * 2**20
#: The elements and attributes that ``fenceline.report.drawing.svg`` draws with. None of them runs or loads anything.
_SVG_ELEMENTS = frozenset({"svg", "g", "defs", "pattern", "title", "rect", "circle", "line", "path", "text"})
_SVG_ATTRIBUTE = re.compile(
    r"id|role|[xy][12]?|[cr][xy]|r|d|width|height|viewBox|transform|patternUnits|opacity|"
    r"paint-order|shape-rendering|text-anchor|(fill|stroke|font)(-[a-z]+)?"
)
#: A reference to a pattern in the same picture, or plain text without any other url().
_SVG_VALUE = re.compile(r"url\(#[\w-]+\)|(?!.*url)[\w\s#%.,()+-]*", re.IGNORECASE | re.DOTALL)
_ALLURE_DOCUMENT = re.compile(r"[\w-]+-(result|container)\.json")
_ALLURE_ATTACHMENT = re.compile(r"[\w-]+-attachment\.\w+")
#: Attachments that Allure shows without interpreting markup, and their file suffixes.
_PASSIVE_TYPES = {"application/json": "json", "application/yaml": "yaml", "text/csv": "csv", "image/png": "png"}


def safe_svg(path: Path, id_prefix: str = "") -> str:
    """Return the picture in ``path``, rebuilt from its shapes and text alone; "" if it is missing or is no SVG.

    Args:
        path: The file.
        id_prefix: Put before every id, so that several pictures can share a page.
    """
    try:
        text = _read(path).decode()
        if "<!DOCTYPE" in text:  # entities can multiply
            return ""
        root = _safe_element(ET.fromstring(text), id_prefix)
        if root is None or root.tag != "svg":
            return ""
        root.set("xmlns", "http://www.w3.org/2000/svg")
        return ET.tostring(root, encoding="unicode")
    except (OSError, ValueError, ET.ParseError, RecursionError):
        return ""


def _safe_element(element: ET.Element, id_prefix: str) -> ET.Element | None:
    tag = element.tag.rpartition("}")[2]
    if tag not in _SVG_ELEMENTS:
        return None
    copy = ET.Element(tag)
    copy.text = element.text
    for name, value in element.items():
        if _SVG_ATTRIBUTE.fullmatch(name) and _SVG_VALUE.fullmatch(value):
            copy.set(name, id_prefix + value if name == "id" else value.replace("url(#", f"url(#{id_prefix}"))
    copy.extend([safe for child in element if (safe := _safe_element(child, id_prefix)) is not None])
    return copy


def _read(path: Path) -> bytes:
    if path.stat().st_size > _MAX_FILE_BYTES:
        raise ValueError(f"{path.name} is larger than {_MAX_FILE_BYTES >> 20} MiB")
    return path.read_bytes()


def import_allure_results(source: Path, target: Path, run_folders: dict[str, Path]) -> None:
    """Copy the Allure results in ``source`` to ``target``, without anything that a browser would run or load.

    HTML attachments become plain text, and pictures go through ``safe_svg``. A link is kept if it leads to the web,
    and a result may name only the ``run_folders``. No file in ``target`` is replaced. Copied attachments are deleted
    from ``source``.

    Args:
        source: The results of a worker. It need not exist.
        target: The session's ``--alluredir``.
        run_folders: Where each run folder is on this host, by the name that it had on the worker.

    Raises:
        ValueError, RecursionError: If a result is malformed.
        OSError: If a file exists already or cannot be written.
    """

    def cleaned(value: Any) -> Any:
        if isinstance(value, list):
            return [cleaned(item) for item in value]
        if not isinstance(value, dict):
            return value
        result = {key: cleaned(item) for key, item in value.items() if not key.endswith("Html")}
        result.pop(WITHOUT_TREND, None)
        if isinstance(result.get("description"), str):  # Markdown, which may hold HTML, links and images
            result["description"] = html.escape(result["description"], quote=False).replace("[", "&#91;")
        if "links" in result:
            result["links"] = [link for link in _objects(result["links"]) if _is_web_link(link)]
        if "parameters" in result:
            parameters = (_local_parameter(parameter, run_folders) for parameter in _objects(result["parameters"]))
            result["parameters"] = list(filter(None, parameters))
        if "attachments" in result:
            result["attachments"] = [
                safe
                for attachment in _objects(result["attachments"])
                if (safe := _import_attachment(attachment, source, target))
            ]
        return result

    for path in sorted(source.glob("*.json")):
        if _ALLURE_DOCUMENT.fullmatch(path.name):
            (document,) = _objects([json.loads(_read(path))])
            create_file(target, path.name, json.dumps(cleaned(document)))


def _objects(value: Any) -> list[dict[str, Any]]:
    if not isinstance(value, list) or not all(isinstance(item, dict) for item in value):
        raise ValueError("an Allure result is malformed")
    return value


def _is_web_link(link: dict[str, Any]) -> bool:
    return urlsplit(str(link.get("url"))).scheme in ("http", "https")


def _local_parameter(parameter: dict[str, Any], run_folders: dict[str, Path]) -> dict[str, Any] | None:
    """The files in a result's run folder get attached, so a worker must not choose a folder of this host."""
    if parameter.get("name") not in (RUN_FOLDER, GATED_FOLDER):
        return parameter
    folder = run_folders.get(Path(str(parameter.get("value"))).name)
    return hidden_parameter(parameter["name"], folder) if folder else None


def _import_attachment(attachment: dict[str, Any], source: Path, target: Path) -> dict[str, Any] | None:
    name, kind = str(attachment.get("source")), str(attachment.get("type"))
    path = source / name
    if not _ALLURE_ATTACHMENT.fullmatch(name) or not path.is_file() or path.stat().st_size > _MAX_FILE_BYTES:
        return None
    content: str | bytes
    if kind == "image/svg+xml":
        content, suffix = safe_svg(path), "svg"
    elif kind in _PASSIVE_TYPES:
        content, suffix = path.read_bytes(), _PASSIVE_TYPES[kind]
    else:
        content = _text_of(path.read_text(errors="replace")) if kind == "text/html" else path.read_bytes()
        kind, suffix = "text/plain", "txt"
    written = create_file(target, f"{path.stem}.{suffix}", content)
    path.unlink()  # a result that names one file many times must not multiply it
    return {"name": str(attachment.get("name")), "source": written.name, "type": kind}


def _text_of(markup: str) -> str:
    """The text of an HTML table, one row per line. It is shown as plain text, so this need not be exact."""
    rows = re.sub(r"<(style|script)[^<>]*>[^<]*", "", markup).replace("</tr>", "\n")
    lines = (" ".join(html.unescape(re.sub(r"<[^<>]*>", " ", row)).split()) for row in rows.splitlines())
    return "".join(f"{line}\n" for line in lines if line)
