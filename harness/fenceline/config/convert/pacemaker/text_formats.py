"""Register the file kinds that describe a CIB as text: crm shell syntax, pcs scripts and ``pcs config`` output."""

from __future__ import annotations

import re

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.convert.pacemaker.cib import COMPANION_KINDS, find_corosync_conf, import_cib
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.crm.parser import parse_crm
from fenceline.config.formats.pcs.config_output import parse_pcs_config
from fenceline.config.formats.pcs.script import parse_pcs
from fenceline.config.formats.shell.transcripts import HISTORY_PREFIX


def _convert_crm(draft: Draft, files: Files) -> None:
    source, corosync = files["crm"][0], find_corosync_conf(draft, files)
    import_cib(draft, source, parse_crm(draft, source), corosync)


register_file_kind(
    FileKind(
        name="crm",
        order=70,
        label="crm shell text (crm configure show)",
        precedence=1,
        read=_convert_crm,
        companions=COMPANION_KINDS,
        concatenates=True,
        # A primitive, template or property statement: on its own, or after `crm configure` in a script or transcript.
        pattern=re.compile(
            rf"^\s*({HISTORY_PREFIX}(?=(sudo\s+)?crm\s)|"
            r"[^\n#]*?(\b(do|then|else)\s|[;{(&|])\s*(?=(sudo\s+)?(/\S*/)?crm\s))?"
            r"(crm\([^)\n]*\)\w*#\s*)?(sudo\s+)?((/\S*/)?crm\s+(-F\s+)?conf?\w*\s+)?"
            r"((?<=configure )[\"']?\$[@*{]|(prim(itive)?|rsc_template)\s+\S+\s+\S+|"
            r"property\s+(\$id=\S+\s+)?(cib-bootstrap-options:|\w+-[\w-]+=))",
            re.MULTILINE,
        ),
    )
)


def _convert_pcs(draft: Draft, files: Files) -> None:
    source, corosync = files["pcs"][0], find_corosync_conf(draft, files)
    root, setup_conf = parse_pcs(draft, source, with_timeouts=False)
    if setup_conf is not None and corosync is None:  # the corosync.conf that `pcs cluster setup` would write
        corosync = (source, setup_conf)
    import_cib(draft, source, root, corosync)


register_file_kind(
    FileKind(
        name="pcs",
        order=80,
        label="a script of pcs commands",
        precedence=2,
        read=_convert_pcs,
        companions=COMPANION_KINDS,
        concatenates=True,
        # A pcs command, perhaps after a history number, a prompt, a wrapper such as ssh, or other shell syntax.
        pattern=re.compile(
            rf"^\s*({HISTORY_PREFIX}|"
            r"\[[^\]\n]*\][#$]\s*|[\w.@~:/-]*[#$]\s+|(ssh|docker|timeout)\s[^\n#]*?[\s'\"]|"
            r"[^\n#]*?(\b(do|then|else)\s|[;{(&|])\s*)?(sudo\s+)?(/\S*/)?pcs\s+(-\S+\s+)?(\S+\s+)?"
            r"((cluster|resource|stonith|property|constraint|quorum|node)\b|[\"']?\$[@*{])",
            re.MULTILINE,
        ),
    )
)


def _convert_pcs_config(draft: Draft, files: Files) -> None:
    source, corosync = files["pcs config"][0], find_corosync_conf(draft, files)
    root, quorum_conf = parse_pcs_config(draft, source)
    if quorum_conf is not None and corosync is None:
        corosync = (source, quorum_conf)
        quorum_conf.body = [
            *(quorum_conf.body or ()),
            Directive(("totem",), 0, [Directive(("token", "1000"), 0), Directive(("token_coefficient", "0"), 0)]),
        ]
        draft.note(
            source.name,
            "pcs config does not show timing and links: token 1s, one heartbeat network (also give corosync.conf)",
        )
    import_cib(draft, source, root, corosync)


register_file_kind(
    FileKind(
        name="pcs config",
        order=85,
        label="the output of pcs config",
        precedence=3,
        read=_convert_pcs_config,
        companions=COMPANION_KINDS,
        pattern=re.compile(r"^[ \t]*Pacemaker Nodes:\s*$", re.MULTILINE),
    )
)
