"""The words of the commands for somebody's own cluster: import, adopt, accept."""

from __future__ import annotations

from fenceline.cli.arguments.base import Commands, lazy, positive


def add_import(commands: Commands) -> None:
    importer = commands.add(
        "import",
        lazy("imports", "import_files"),
        "turn a cluster's own configuration into a topology",
        "Files of one cluster, told apart by their content: ha.cf with haresources (and authkeys); keepalived.conf,\n"
        "of one director or of each; a CIB (cibadmin --query), crm shell text (crm configure show) or a script of pcs\n"
        "commands, best with corosync.conf; cluster.conf of cman and rgmanager; drbd.conf or *.res,\n"
        "alone or along with another; or a folder or an archive of them. The topology goes to stdout;\n"
        "what of the original it can't say, with file and line, to stderr, and as comments into the topology.",
    )
    importer.add_argument("files", nargs="+", metavar="FILE", help="configuration files of one cluster")
    importer.add_argument("--name", default="imported", help="the topology's name (default: imported)")


def add_accept(commands: Commands) -> None:
    adopt = commands.add(
        "adopt",
        lazy("accept", "adopt"),
        "make a project of a cluster's own configuration, run as it is",
        "FILES are files of one cluster, folders of them, or an archive (crm report, sosreport): a CIB, crm shell\n"
        "text or a script of pcs commands with corosync.conf; ha.cf, haresources and authkeys of each node;\n"
        "keepalived.conf of each director; cluster.conf; and the services' own: DRBD's files, sysconfig of sbd,\n"
        "what `sbd dump` prints, configuration files whose first line is a comment with their path, scripts that\n"
        "the others name.\n"
        "Makes config/ (the originals), adopted/ (what is run), topologies/, features/acceptance.feature and\n"
        "adoption.md, which says what each line became. What can be seen in the text goes to stdout, with the line.",
    )
    adopt.add_argument("files", nargs="+", metavar="FILES", help="what was handed over")
    adopt.add_argument("--into", metavar="DIR", help="where (default: a folder of the cluster's name)")
    adopt.add_argument("--name", help="the topology's name (default: the cluster's own)")
    adopt.add_argument(
        "--budget",
        metavar="TIME",
        help="how long a service may be away, 45s for example (default: by the cluster's own figures)",
    )
    adopt.add_argument(
        "--stand-in",
        metavar="RESOURCE",
        action="append",
        default=[],
        help="stand in for this resource, though its software is there or can be installed; may be repeated",
    )

    accept = commands.add(
        "accept",
        lazy("accept", "accept"),
        "run an adopted cluster's scenarios, and write the acceptance report",
        "To be run in a project that `fenceline adopt` made. The scenarios are features/acceptance.feature, run by\n"
        "pytest (which runs them as well: pytest features/); the report is one HTML file.\n"
        "exit status: 0 everything was survived and nothing is to be seen in the text; 1 not;\n"
        "2 not decided, or it could not be run.",
        answers=True,
    )
    accept.set_defaults(makes_network=True)
    accept.add_argument("--only", metavar="WORDS", help="the scenarios that these words choose, as pytest's -k")
    accept.add_argument("--driver", help="where machines come from (default: auto)")
    accept.add_argument(
        "-j",
        "--jobs",
        type=positive,
        metavar="N",
        help="clusters side by side (default: one a CPU in virtual time, else 1)",
    )
    accept.add_argument("--pdf", action="store_true", help="print the report as a PDF, too, by Chromium")
    accept.add_argument("--runs", metavar="DIR", help="run nothing: write the report of the runs that are there")
