"""The options of ``compare``."""

from __future__ import annotations

from pathlib import Path

from fenceline.cli.arguments.base import Commands, lazy, natural, positive, seconds
from fenceline.cli.arguments.chaos import add_variation

_EPILOG = """\
Runs each scenario before and after the change, with the same seeds. Then makes the change on the unchanged cluster,
node by node, and cuts the power while only some members have it. It changes none of your files.
example: fenceline compare --set stack.token=3s
         fenceline compare --after ../edited -k power --driver=virtual
exit status: 0 safe; 1 worse; 2 it could not run, or the change alters nothing; 3 undecided; 130 interrupted.
"""


def add_compare(commands: Commands) -> None:
    from fenceline.machines import drivers

    compare = commands.add(
        "compare", lazy("compare", "compare"), "test whether a change of the cluster is safe", _EPILOG, is_check=True
    )
    compare.set_defaults(needs_supported_host=True)
    compare.add_argument("paths", nargs="*", metavar="PATH", help="scenarios, as pytest takes them (default: all)")
    compare.add_argument("-k", dest="keyword", metavar="EXPRESSION", help="select scenarios by name, as in pytest")
    compare.add_argument("-m", dest="tags", metavar="EXPRESSION", help="select scenarios by tag, as in pytest")
    compare.add_argument(
        "--after",
        type=Path,
        metavar="DIR",
        help="a copy of the project that has the change in its topologies, playbook, script or configuration files",
    )
    add_variation(compare)
    compare.add_argument(
        "--tolerance", type=seconds, default=0.0, metavar="TIME", help="accept downtimes that are this much longer"
    )
    compare.add_argument("--no-rollout", action="store_true", help="do not test the way there")
    compare.add_argument(
        "--times",
        type=positive,
        default=1,
        metavar="N",
        help="how many seeds to run (default: 1, and up to 4 for a scenario that may be worse)",
    )
    compare.add_argument("--seed", type=natural, default=1, metavar="N", help="the first seed (default: 1)")
    compare.add_argument("--driver", choices=drivers.driver_names(), help="the driver of the machines (default: auto)")
    compare.add_argument("--time-scale", **drivers.TIME_SCALE_OPTION)
    compare.add_argument(
        "-o",
        "--output",
        metavar="DIR",
        help="its folder, also to resume (default: a new one in reports/chaos)",
    )
