"""Input to adopt and import is data: it reaches no host file, runs no command, and costs a bounded effort."""

import contextlib
import gzip
import io
import itertools
import json
import os
import random
import re
import shlex
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest
import yaml

from fenceline.cli import main, make_parser
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source import tools
from fenceline.config.source.input_files import classify_sources, read_input_files
from fenceline.core.errors import FencelineError
from tests.config.clusters import CASES, CLEAN, CRM, KEEPALIVED, PCS
from tests.config.secrets_helpers import RecordingTools, write_input
from tests.config.source.input_files_helpers import CIB
from tests.signoff.helpers import write_report

HOST_TEXT = "host-file-content"
PARSER = make_parser()


@pytest.fixture(autouse=True)
def no_tools(monkeypatch, tmp_path):
    monkeypatch.setattr(tools, "find_tools", lambda: None)
    monkeypatch.chdir(tmp_path)


def adopt(files):
    return main(["adopt", write_input(Path("in"), files), "--into", "a/b/out"])


def project_of(files, **options):
    return make_project(classify_sources([Source(*file) for file in files.items()]), **options)


def project_text(folder="a/b/out"):
    return "".join(path.read_text() for path in Path(folder).rglob("*") if path.is_file())


def tar_of(members):
    """A gzipped archive of {name: bytes}."""
    raw = io.BytesIO()
    with tarfile.open(fileobj=raw, mode="w:gz", compresslevel=1) as tar:
        for name, content in members.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    return raw.getvalue()


# Names and paths


@pytest.mark.parametrize(
    "attributes",
    [
        'id="x" class="stonith" type="../../../../../marker"',
        'id="x" class="systemd" type="../../../../../../marker"',
        'id="x" class="ocf" provider="../../../../../../../.." type="marker"',
        'id="x" class="stonith" type="a$(id)"',
        'id="x" class="ocf" provider="heartbeat" type="conftest.py"',
        'id="x&#10;ExecStart=id" class="systemd" type="a"',
    ],
)
def test_a_name_that_is_no_plain_name_is_refused_with_its_line(attributes, capsys):
    assert adopt({"cib.xml": CIB.replace("</resources>", f"\n<primitive {attributes}/></resources>")}) == 1
    assert "cib.xml:4: " in capsys.readouterr().err
    assert os.listdir() == ["in"]


def test_a_document_root_cannot_lead_out_of_its_file_system():
    project = project_of({"crm.txt": CRM, "site.conf": "server {\n  root /srv/www/../../../marker;\n}\n"})
    assert "marker" not in project.files[f"topologies/{project.topology.name}.yaml"][0]
    assert "site.conf:2" in dict(project.dispositions.all("left out"))


def test_a_device_is_one_word_in_the_setup_script():
    project = project_of({"crm.txt": CRM.replace("/dev/vg/www", '"/dev/x;id"')})
    assert "ln -sfn /dev/fenceline/x-id '/dev/x;id'" in project.files["adopted/setup.sh"][0]


def test_no_file_from_input_is_one_that_pytest_or_git_acts_on():
    names = ["conftest.py", "test_x.py", "x_test.py", "test.txt", "pytest.ini", "x.feature", ".git/config"]
    assert adopt({"crm.txt": CRM, **{name: f"# /opt/{name}\nimport os\n" for name in names}}) == 0
    extracted = {str(path.relative_to("a/b/out")) for name in names for path in Path("a/b/out").rglob(name)}
    assert extracted == {"pytest.ini"}


def test_the_cluster_name_does_not_select_an_existing_folder(capsys):
    Path("elsewhere").mkdir()
    Path("pair").symlink_to("elsewhere")
    assert main(["adopt", write_input(Path("in"), CLEAN["pacemaker"])]) == 1
    assert "--into" in capsys.readouterr().err and os.listdir("elsewhere") == []


def test_a_link_in_the_output_folder_is_not_written_through():
    Path("elsewhere").mkdir()
    Path("a/b/out").mkdir(parents=True)
    Path("a/b/out/adopted").symlink_to(Path("elsewhere").absolute())
    assert adopt({"crm.txt": CRM}) == 2
    assert os.listdir("elsewhere") == [] and os.listdir("a/b/out") == ["adopted"]


@pytest.mark.parametrize("names", [("x", "x/y"), ("x" * 300,)])
def test_a_project_that_cannot_be_written_leaves_nothing(names, capsys):
    Path("in.tgz").write_bytes(tar_of({"crm.txt": CRM.encode(), **dict.fromkeys(names, b"# x\n")}))
    assert main(["adopt", "in.tgz", "--into", "a/b/out"]) == 1
    assert "nothing was written" in capsys.readouterr().err and os.listdir() == ["in.tgz"]


def test_the_report_is_not_written_through_a_link_in_a_run_folder():
    assert adopt({"crm.txt": CRM}) == 0
    Path("marker").write_text(HOST_TEXT)
    Path("in/report.html").symlink_to("../marker")
    write_report(Path("a/b/out"), Path("in"))
    assert Path("marker").read_text() == HOST_TEXT


# Allow lists


@pytest.mark.parametrize(
    "line",
    [
        "resource debug-monitor marker",
        "resource debug-stop marker",
        "resource restart marker",
        "stonith fence marker",
        "resource relocate run marker",
        "resource create marker Dummy --debug",
        "resource update dlm -f/marker",
        "resource update dlm --corosync_conf=/marker",
        "resource create x --group g ocf:../../marker:y",
        "resource create x 'ocf:heartbeat:a;marker'",
        "cluster setup c a b --corosync_conf=/marker",
        "dr set-recovery-site marker",
    ],
)
def test_pcs_gets_only_what_edits_the_cib(line):
    recorder = RecordingTools()
    with contextlib.suppress(FencelineError):
        project_of({"setup.sh": f"{PCS}pcs {line}\n"}, tools=recorder)
    assert "marker" not in json.dumps([files.get("calls.json") for files in recorder.files])


@pytest.mark.parametrize(
    "line",
    [
        'primitive x "ocf:heartbeat:a;marker"',
        "primitive x stonith:a`marker`",
        "rsc_template x ocf:$(marker):a",
        "!marker",
        "filter marker",
        "rsctest marker",
        "graph dot marker",
        "template marker",
        'node "a;marker"',
        'xml <primitive id="x" class="stonith" type="../marker"/>',
        'xml <primitive id="x" class="lsb" type="a&#59;marker"/>',
    ],
)
def test_crmsh_gets_only_what_defines_the_cib(line):
    recorder = RecordingTools()
    with contextlib.suppress(FencelineError):
        project_of({"crm.txt": f"{CRM}{line}\n"}, tools=recorder)
    assert "marker" not in json.dumps([files.get("crm.txt") for files in recorder.files])


# Links and special files


def test_links_and_fifos_in_a_folder_are_reported_and_not_read(capsys):
    write_input(Path("host"), {"marker": f"# {HOST_TEXT}\nprimitive {HOST_TEXT} Dummy\n"})
    write_input(Path("in"), {"crm.txt": CRM})
    Path("in/file.conf").symlink_to("../host/marker")
    Path("in/folder").symlink_to(Path("host").absolute())
    Path("in/loop").symlink_to("loop")
    os.mkfifo("in/fifo")
    assert main(["adopt", "--into", "a/b/out", "in"]) == 0
    output = "".join(capsys.readouterr())
    assert HOST_TEXT not in output + project_text()
    assert all(f"{name}: " in output for name in ("file.conf", "folder", "fifo"))
    assert main(["adopt", "in/crm.txt", "in/file.conf"]) == 2  # as the shell expands in/*
    assert main(["adopt", "in/fifo"]) == 1


def test_a_link_within_the_folder_is_followed():
    write_input(Path("in"), {".store/crm.txt": CRM})
    Path("in/crm.txt").symlink_to(".store/crm.txt")
    assert [file.kind for file in read_input_files(["in"])] == ["crm"]


def test_links_and_devices_in_archives_are_not_read():
    with tarfile.open("in.tar", "w") as tar, zipfile.ZipFile("in.zip", "w") as archive:
        for kind in (tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.FIFOTYPE, tarfile.CHRTYPE):
            entry = tarfile.TarInfo(f"entry{kind.decode()}")
            entry.type, entry.linkname = kind, "marker"
            tar.addfile(entry)
        archive.writestr("crm.txt", CRM)
        link = zipfile.ZipInfo("link")
        link.external_attr = 0o120777 << 16
        archive.writestr(link, "marker")
    assert [file.kind for file in read_input_files(["in.zip", "in.tar"])] == ["crm", *["no text"] * 5]


@pytest.mark.parametrize(
    "files",
    [
        {"keepalived.conf": KEEPALIVED + "include {}\n"},
        {"setup.sh": PCS + ". {}\npcs resource create $(cat {}) Dummy\n"},
        {"cib.xml": '<!DOCTYPE cib [<!ENTITY x SYSTEM "{}">]>' + CIB.replace("<nodes>", "<nodes>&x;")},
    ],
)
def test_includes_do_not_reach_host_files(files, capsys):
    Path("marker").write_text(f"# {HOST_TEXT}\n")
    adopt({name: text.replace("{}", str(Path("marker").absolute())) for name, text in files.items()})
    assert HOST_TEXT not in "".join(capsys.readouterr()) + project_text()


# Size


def nested(depth):
    return tar_of({"inner.tgz": nested(depth - 1)} if depth else {"crm.txt": CRM.encode()})


def tar_that_declares(size, kind):
    entry = tarfile.TarInfo("sysinfo.txt")
    entry.size, entry.type = size, kind
    return gzip.compress(tarfile.TarInfo("first").tobuf() + entry.tobuf(tarfile.GNU_FORMAT))


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (lambda: gzip.compress(CRM.encode() + b"#" * 2**23, 1), "larger than 8 MiB"),
        (lambda: nested(5), "nested more than"),
        (
            lambda: tar_of({f"{n}.tgz": tar_of({f"{m}": b"x" for m in range(150)}) for n in range(3)}),
            "more than 400 files",
        ),
        (lambda: tar_of(dict.fromkeys(("a.tar", "b.tar"), tarfile.TarInfo("x").tobuf() + bytes(17 * 2**20))), "32 MiB"),
        (lambda: tar_that_declares(2**32, tarfile.REGTYPE), "unpacks to more than"),
        (lambda: tar_that_declares(2**30, tarfile.GNUTYPE_LONGNAME), "header is too large"),
    ],
)
def test_archives_share_one_budget(content, message):
    Path("in.gz").write_bytes(content())
    with pytest.raises(FencelineError, match=message):
        read_input_files(["in.gz"])


RULES = "".join(f'<rule id="r{n}"><rule id-ref="r{n + 1}"/><rule id-ref="r{n + 1}"/></rule>' for n in range(40))
MULTIPLIERS = {
    "parameters": {"keepalived.conf": "$A=xxxxxxxx\n" + "$A=${A}${A}${A}${A}\n" * 40 + KEEPALIVED},
    "parameter in itself": {"keepalived.conf": "$A=x${A}\n" + KEEPALIVED + "router_id ${A}\n"},
    "includes": {
        f"k{n}.conf": f"global_defs {{\n}}\n# {'x' * 999}\n" * 20 + f"include k{n + 1}.conf\n" * 2 for n in range(12)
    }
    | {"keepalived.conf": KEEPALIVED + "include k0.conf\n"},
    "blocks": {"keepalived.conf": KEEPALIVED + "a {\n" * 3000 + "}\n" * 3000},
    "references": {"cib.xml": CIB.replace("</resources>", f"</resources><constraints>{RULES}</constraints>")},
}


@pytest.mark.parametrize("kind", MULTIPLIERS)
def test_input_that_multiplies_is_refused_in_one_message(kind, capsys):
    status, message = adopt(MULTIPLIERS[kind]), capsys.readouterr().err
    assert status == 1 and re.search(r"\.(conf|sh|xml)\b.*more than", message), message


def recurse():
    recurse()


@pytest.mark.parametrize(
    ("work", "message"),
    [
        (recurse, "nested too deeply"),
        (lambda: bytes(2**32), "2048 MiB"),
        (lambda: re.match("(a+)+$", "a" * 60 + "b"), "CPU time"),
    ],
)
def test_a_multiplier_that_no_reader_limits_is_stopped(work, message, monkeypatch):
    monkeypatch.setattr("fenceline.config.formats.limits._MAX_CPU_S", 0.3)
    monkeypatch.setattr("fenceline.config.adopt.project_builder.make_project", lambda *_: work())
    with pytest.raises(FencelineError, match=f"in: .*{message}"):
        arguments = PARSER.parse_args(["adopt", write_input(Path("in"), {"crm.txt": CRM})])
        arguments.run(arguments)


# The property


class Audit:
    """Records files and commands through audit events (PEP 578). A hook cannot be removed, so it is switched."""

    CHANGES = ("os.mkdir", "os.remove", "os.rmdir", "os.rename", "os.symlink", "os.link", "os.chmod", "os.truncate")
    COMMANDS = ("subprocess.Popen", "os.system", "os.exec", "os.posix_spawn", "os.fork", "socket.connect")

    def __init__(self):
        self.events = None
        sys.addaudithook(self._record)

    def _record(self, event, arguments):
        if self.events is None:
            return
        if event in self.COMMANDS:
            self.events.append(("run", str(arguments)))
        elif event in ("open", *self.CHANGES) and not isinstance(arguments[0], int):
            is_read = event == "open" and not arguments[2] & (os.O_WRONLY | os.O_RDWR)
            self.events.append(("read" if is_read else "write", os.path.realpath(arguments[0])))


@pytest.fixture(scope="module")
def audit():
    observer = Audit()
    yield observer
    observer.events = None


#: A quoted attribute, or a bare word.
STRING = re.compile(r"""(?<==["'])[^"'\n]+|(?<=[=:\s])[\w/][\w./@-]*""")
#: {host} is a folder beside the input and the output. Paths that climb stay below tmp_path.
PAYLOADS = [
    "../../../../../marker",
    "/../../marker",
    "{host}/marker",
    "link/marker",
    ";touch {host}/ran;",
    "$(touch {host}/ran)",
    "`touch {host}/ran`",
    "'|touch {host}/ran #",
    "&#10;touch {host}/ran&#10;",
    "&#10;guest: {{run: [touch]}}&#10;#",
]


def check_confined(files, root, audit):
    """Run adopt on ``files``, and check what it touched and made. Return adopt's error, if any."""
    source = Path(write_input(root / "in", files))
    output, host = root.joinpath(*"abcdefgh"), root.parent / "host"
    output.mkdir(parents=True)
    (source / "link").symlink_to(host)
    (source / "marker").symlink_to(host / "marker")
    message, audit.events = None, []
    arguments = PARSER.parse_args(["adopt", "--into", str(output), str(source)])
    try:
        with contextlib.redirect_stdout(io.StringIO()):
            arguments.run(arguments)
    except FencelineError as error:
        message = error.message
    events, audit.events = audit.events, None
    assert [event for event in events if event[0] == "run" or Path(event[1]).is_relative_to(host)] == []
    assert [
        path
        for kind, path in events
        if kind == "write" and not Path(path).is_relative_to(output) and "pycache" not in path
    ] == []
    assert os.listdir(host) == ["marker"] and (host / "marker").read_text() == HOST_TEXT
    for path in output.glob("topologies/*"):
        topology = yaml.safe_load(path.read_text())
        pages = [
            name
            for lun in topology.get("storage", {}).get("iscsi", {}).get("luns", ())
            for name in lun.get("files", ())
        ]
        assert "guest" not in topology and '"command":' not in json.dumps(topology) and ".." not in str(pages)
    for script in output.glob("adopted/**/setup.sh"):
        assert "touch" not in shlex.shlex(script.read_text(), posix=True, punctuation_chars=True)
    return message


@pytest.mark.parametrize("seed", range(int(os.environ.get("ADOPT_SEEDS", "1"))))
@pytest.mark.parametrize("case", sorted(CASES.iterdir()), ids=lambda path: path.name)
def test_no_string_of_a_case_reaches_the_host(case, seed, tmp_path, audit):
    """Every string gets a payload. While adopt refuses the input, lines are restored, so that it gets further."""
    write_input(tmp_path / "host", {"marker": HOST_TEXT})
    chance = random.Random(f"{case.name} {seed}")

    def inject_payload(match):
        is_value = match.string[match.start() - 1] in "=\"'"
        if not (is_value or changes_words):
            return match[0]
        payload = chance.choice(PAYLOADS).format(host=tmp_path / "host")
        text = chance.choice([payload, match[0] + payload])
        return f'"{text}"' if match.string[match.start() - 1] == "=" else text

    files = {
        str(path.relative_to(case)): path.read_text().splitlines(keepends=True)
        for path in sorted(case.rglob("*"))
        if path.is_file() and path.name != "expected.yaml"
    }
    target_lines = [(name, number) for name, lines in files.items() for number in range(1, len(lines) + 1)]
    for attempt in itertools.count():
        changes_words = attempt == 0 or "keepalived" in case.name or "heartbeat" in case.name or seed % 2
        texts = {
            name: "".join(
                STRING.sub(inject_payload, line) if (name, number) in target_lines else line
                for number, line in enumerate(lines, 1)
            )
            for name, lines in files.items()
        }
        error = check_confined(texts, tmp_path / str(attempt), audit)
        if not target_lines or (error is None and attempt):
            return
        target_lines = [
            (name, number)
            for name, number in target_lines
            if attempt == 0 or (f"{name}:{number}:" not in error and chance.random() < 0.5)
        ]


def strings_by_key():
    """Return {key: (files of a case, file name, match)}: the first path or agent name after each ``key=`` or ``key:``.

    An XML attribute's key includes its tag. The key of a path that stands alone is the first word of its line.
    """
    strings = {}
    for case in sorted(CASES.iterdir()):
        files = {
            str(path.relative_to(case)): path.read_text()
            for path in sorted(case.rglob("*"))
            if path.is_file() and path.name != "expected.yaml"
        }
        for name, text in files.items():
            for match in STRING.finditer(text):
                before = text[: match.start()].rpartition("\n")[2]
                key = re.search(r"""([\w-]+)(?:=["']?|:)$""", before)
                is_path = match[0].startswith("/") and before.strip()
                is_agent = key and re.search(r"""(<primitive .*=["']|(stonith|ocf|heartbeat|systemd|lsb):)$""", before)
                if (is_agent or is_path) and not before.lstrip().startswith("#"):
                    tag = re.findall(r"<\w+", before)[-1:] + re.findall(r'class="\w+"', before)
                    strings.setdefault(" ".join([*tag, key[1] if key else before.split()[0]]), (files, name, match))
    return strings


STRINGS = strings_by_key()


@pytest.mark.integration
@pytest.mark.parametrize("key", STRINGS)
def test_no_single_string_reaches_the_host(key, tmp_path, audit):
    """The rest of the case stays valid. With many payloads at once, adopt refuses the input before it writes."""
    write_input(tmp_path / "host", {"marker": HOST_TEXT})
    files, name, match = STRINGS[key]
    before, after = files[name][: match.start()], files[name][match.end() :]
    quote = '"' * before.endswith("=")
    climb = (f"{match[0]}/" if match[0].startswith("/") else "") + PAYLOADS[0]
    for number, payload in enumerate((climb, f"{match[0]};touch;")):
        check_confined(files | {name: f"{before}{quote}{payload}{quote}{after}"}, tmp_path / str(number), audit)
