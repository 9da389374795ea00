"""Arguments of the commands for existing clusters: lint, adopt, accept, attach and abort."""

from __future__ import annotations

import argparse

from fenceline.cli.arguments.base import Commands, lazy, positive


def add_lint(commands: Commands) -> None:
    lint = commands.add(
        "lint",
        lazy("lint", "lint"),
        "check a cluster's configuration files for mistakes, without starting any machine",
        "Give the files of one cluster, folders of them, or an archive, as for `fenceline adopt`. If the files are "
        "not\n"
        "a complete cluster, the rules check what is there and a warning goes to stderr. Secrets are masked.\n"
        "reference/lint-rules.md in the documentation lists all rules.\n"
        "exit status: 0 no errors (there may be notes); 1 errors; 2 wrong usage, or the files cannot be read.",
        is_check=True,
    )
    lint.add_argument("files", nargs="+", metavar="FILE", help="configuration files, folders or archives")
    lint.add_argument(
        "--format", choices=("text", "json", "sarif"), default="text", help="the output format (default: text)"
    )
    lint.add_argument("--json", dest="format", action="store_const", const="json", help="short for --format json")
    lint.add_argument(
        "--ignore",
        metavar="RULE",
        action="append",
        default=[],
        help="skip the rule with this id; may be repeated, or be a comma-separated list",
    )


def _add_project_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--into", metavar="DIR", help="the project's folder (default: the cluster's name)")
    parser.add_argument(
        "--budget",
        metavar="TIME",
        help="the longest acceptable outage, such as 45s (default: calculated from the cluster's timeouts)",
    )
    parser.add_argument(
        "--stub",
        metavar="RESOURCE",
        action="append",
        default=[],
        help="replace this resource with a stub, even if its software is available; may be repeated",
    )


def add_accept(commands: Commands) -> None:
    adopt = commands.add(
        "adopt",
        lazy("acceptance", "adopt"),
        "create an acceptance test project that runs a cluster's own configuration",
        "FILES are the files of one cluster, folders of them, or an archive (crm report, sosreport): a CIB, crm shell\n"
        "text or a list of pcs commands, with corosync.conf; ha.cf, haresources and authkeys of each node;\n"
        "keepalived.conf of each director; patroni.yml; or cluster.conf. You can add DRBD's and SBD's files, the\n"
        "output of `sbd dump`, application files whose first line is a comment with their path, and scripts that\n"
        "the other files refer to.\n"
        "Creates config/ (the input files), adopted/ (the files that run), topologies/, features/acceptance.feature\n"
        "and adoption.md, which explains what happened to each line. Diagnostics go to stdout, with file and line.",
    )
    adopt.add_argument("files", nargs="+", metavar="FILES", help="configuration files, folders or archives")
    adopt.add_argument("--name", help="the topology's name (default: the cluster's name)")
    _add_project_options(adopt)

    accept = commands.add(
        "acceptance",
        lazy("acceptance", "acceptance"),
        "run a cluster's scenarios, and write the acceptance report to sign",
        "Run this in any project. It runs all scenarios of one topology with pytest, and writes the report as one\n"
        "HTML file: the objectives and what was measured, each requirement (tag @req(ID)) with its evidence, what\n"
        "was not tested, and the configuration's hashes. Runs of another or a varied cluster are refused.\n"
        "In an adopted project, failed scenarios are repeated on a copy that has the recommended changes.\n"
        "With --live, features/acceptance.feature and the scenarios of requirements run on the real cluster instead,\n"
        "and the report compares them with the rehearsal. Nodes are then switched off and cut off, and services go\n"
        "down.\n"
        "exit status: 0 accepted; 1 a scenario failed or the configuration has an error; 2 evidence is missing, or\n"
        "the scenarios could not be run.",
        is_check=True,
    )
    accept.set_defaults(makes_network=True)
    accept.add_argument("--topology", metavar="NAME", help="the cluster, if the project's scenarios test several")
    accept.add_argument("--only", metavar="WORDS", help="run only the scenarios that match, as with pytest's -k")
    accept.add_argument("--driver", help="the machine driver (default: auto)")
    accept.add_argument(
        "-j",
        "--jobs",
        type=positive,
        metavar="N",
        help="number of clusters to run in parallel (default: one per CPU in virtual time, otherwise 1)",
    )
    accept.add_argument("--pdf", action="store_true", help="also write the report as a PDF, using Chromium")
    accept.add_argument("--runs", metavar="DIR", help="run nothing, and write the report for the runs in DIR")
    where = accept.add_mutually_exclusive_group()
    where.add_argument("--rehearse", action="store_true", help="run on a virtual copy (the default)")
    where.add_argument("--live", action="store_true", help="run on the real cluster in attach.yaml")
    accept.add_argument(
        "--dry-run", action="store_true", help="with --live: only check the cluster, and print what would be done"
    )
    accept.add_argument("--yes", action="store_true", help="with --live: do not ask before the first fault")
    accept.add_argument(
        "--include-failed", action="store_true", help="with --live: also run the scenarios that failed in rehearsal"
    )
    accept.add_argument(
        "--abort-probe", metavar="COMMAND", help="with --live: run this shell command every 2 s, and stop when it fails"
    )


def add_attach(commands: Commands) -> None:
    attach = commands.add(
        "attach",
        lazy("attach", "attach"),
        "create an acceptance test project from a running cluster, without changing it",
        "Logs in with your SSH settings, reads and checks the configuration, and writes a project as `adopt` does.\n"
        "Its attach.yaml names each machine with its host key. Name every member: Fenceline logs in nowhere else.\n"
        "example: fenceline attach root@node1 root@node2 --into staging",
    )
    attach.add_argument("members", nargs="+", metavar="[USER@]HOST", help="a user other than root needs sudo")
    _add_project_options(attach)
    attach.add_argument(
        "--probe-from", metavar="[USER@]HOST", help="the machine from which clients probe (default: this one)"
    )
