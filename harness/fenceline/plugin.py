"""The pytest plugin: options, the scenario context, and the verdict at the end of each scenario."""

from __future__ import annotations

import contextlib
import functools
import os
import random
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Generator, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import pytest
from _pytest.runner import runtestprotocol

from fenceline.core import trust
from fenceline.core.build import begin_session
from fenceline.core.disk_space import (
    DiskFullError,
    is_caused_by_full_disk,
    is_full,
    reporting_full_disk,
    require_space,
)
from fenceline.core.errors import CheckFailed, FencelineError, HostError
from fenceline.core.lock import mark_in_use
from fenceline.core.project import KEEP_DAYS_INI
from fenceline.core.repetition import REPETITION_PARAMETER, repetition_seed
from fenceline.machines.supported_host import require_supported_host
from fenceline.model.verdict import Verdict
from fenceline.scenario.feature_file import (
    collect,
    collect_remaining,
    group_by_cluster,
    holds_features,
    is_skipped_by_name,
    use_standard_texts,
)
from fenceline.scenario.gates import GateChecker, option_gates
from fenceline.scenario.marker_check import marker_problem
from fenceline.scenario.names import (
    CONTEXT_FIXTURE,
    FENCELINE,
    GATE,
    KEPT_SESSION,
    REPEAT,
    REQUIREMENT,
    is_scenario,
    marker_option,
    marker_options,
    repetition_of,
    title_of,
    written_text,
    written_title,
)
from fenceline.scenario.options import (
    ATTACH,
    FEATURES_INI,
    add_options,
    add_short_options,
    builds_here,
    option,
    project_of,
    remote_target,
    runs_dir,
)
from fenceline.scenario.result_output import (
    FAILURE_TEXT,
    TerminalWriter,
    escape_terminal_output,
    history_file,
    is_quiet,
    report_result,
    reraise_interrupt,
    show_failure_text,
)
from fenceline.scenario.run_tags import highest_run_count
from fenceline.scenario.selection import Selection
from fenceline.scenario.session_summary import IS_SCENARIO, RUN_FOLDER, SessionSummary

if TYPE_CHECKING:
    from pytest_bdd.parser import Scenario as GherkinScenario
    from pytest_bdd.parser import Step

    from fenceline.api.scenario import Scenario
    from fenceline.faults.requirements import Environment
    from fenceline.scenario.context import ScenarioContext
    from fenceline.scenario.pool import ClusterPool

#: The Python API's marker, and the feature tags that Fenceline interprets.
_MARKERS = (
    f"{FENCELINE}(*topologies, service=None, changes=None, repeat=1, gates=()): run the test on each topology",
    f"{REPEAT}(N): run the scenario N times",
    f"{REQUIREMENT}(*ids): the requirements that the scenario shows, for the acceptance report",
    f"{GATE}(gate): a limit for a percentile of the failover time, from a tag such as @p95(10s)",
    "acceptance: what the cluster must survive",
    "known_bad: the cluster has a seeded defect, and the named invariant must be violated",
    "known_defect: the cluster software fails this scenario with some seeds; a violated invariant counts as xfail",
    "control: a known_bad scenario without its defect; every invariant must hold",
)

_HAS_SCENARIOS = "fenceline_has_scenarios"  # the channel on which an xdist worker tells its controller so
_SEED = "fenceline_seed"  # an xdist worker takes the seed that its controller prints
_ALLURE_BRIDGE = "fenceline-allure"
_ALLURE_COLLECTION = "fenceline-allure-collection"
_KNOWN_DEFECT = "taken for a known defect"
_ID_SUFFIX = "fenceline_id_suffix"
_SWEEP_POINTS = "fenceline_sweep_points"  # the report's attribute that brings _POINTS back from a forked process
_CONTEXT: pytest.StashKey[ScenarioContext] = pytest.StashKey()
_SCENARIO: pytest.StashKey[Scenario] = pytest.StashKey()
_POOL: pytest.StashKey[ClusterPool] = pytest.StashKey()
_FAULT_ENVIRONMENT: pytest.StashKey[Environment] = pytest.StashKey()
_WORKER_EXIT_TIMEOUT_S = 180  # xdist's default of 10 s is too short to judge a run and take its cluster down
_WORKERS = pytest.StashKey[list[subprocess.Popen]]()  # the xdist workers that have scenarios
# A scenario with a sweep step ("at every moment between A and B: STEP") is rerun once for each injection point, a time
# (ns) at which to run STEP. These are all its points, and that of the current rerun: see fenceline.scenario.sweep_step.
_POINTS, _POINT = pytest.StashKey[list[int]](), pytest.StashKey[int]()


class Terminated(KeyboardInterrupt):
    """SIGTERM was received. The session ends as it does after Ctrl-C."""


def pytest_addoption(parser: pytest.Parser) -> None:
    add_options(parser)


@pytest.hookimpl(wrapper=True)
def pytest_load_initial_conftests(parser: pytest.Parser, args: list[str]) -> Generator[None]:
    """Add the short option names, after all plugins and conftests have added theirs."""
    result = yield
    add_short_options(parser, args)
    return result


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config: pytest.Config) -> int | None:
    """With ``--keep-cluster``, run the session in the process that keeps the cluster."""
    runs_nothing = any(config.getoption(name, False) for name in ("help", "version", "collectonly"))
    # The plugins of pytest.main cannot move to another process. The keeper's own sessions have one, and so do replays.
    if not option(config, "keep-cluster") or runs_nothing or config.invocation_params.plugins:
        return None
    from fenceline.lab.keep_option import run_with_keeper

    return run_with_keeper(config)


def pytest_configure(config: pytest.Config) -> None:
    from fenceline.machines.drivers import DRIVERS

    trust.grant_options(config.option)
    for marker in (*_MARKERS, *(f"{name}: runs on {kind.title} only" for name, kind in DRIVERS.items())):
        config.addinivalue_line("markers", marker)
    if option(config, "seed") is None:
        drawn = random.SystemRandom().randrange(2**32)
        config.option.fenceline_seed = getattr(config, "workerinput", {}).get(_SEED, drawn)
    if option(config, "driver") == ATTACH:
        from fenceline.scenario.live_session import LiveSession

        config.pluginmanager.register(LiveSession(config), "fenceline-live")
    elif option(config, "live"):
        raise pytest.UsageError(f"fenceline: --live needs --driver={ATTACH}")
    option_gates(config)  # report a malformed one now
    config.pluginmanager.register(Selection(config), "fenceline-selection")
    summary = SessionSummary()
    if not hasattr(config, "workerinput"):
        begin_session()
        if not _is_remote_worker(config):
            config.pluginmanager.register(GateChecker(), "fenceline-gates")
            config.pluginmanager.register(summary, "fenceline-summary")
    if remote_target(config):
        from fenceline.chaos.workers.remote_session import configure_remote_runs

        _register_allure_bridge(config)
        configure_remote_runs(config, summary)


def _is_remote_worker(config: pytest.Config) -> bool:
    """Such a worker may have only some repetitions of a scenario, so it neither merges them nor checks their gates."""
    return config.pluginmanager.has_plugin("fenceline.chaos.workers.remote_scenarios")


def pytest_collectstart(collector: pytest.Collector) -> None:
    config = collector.config
    wants_allure = config.getoption("--alluredir", None) and not config.pluginmanager.has_plugin(_ALLURE_COLLECTION)
    if wants_allure and holds_features(collector):
        from fenceline.report.allure_collection import CollectionResults

        config.pluginmanager.register(CollectionResults(config, holds_features), _ALLURE_COLLECTION)


def pytest_itemcollected(item: pytest.Item) -> None:
    if is_scenario(item):
        _register_allure_bridge(item.config)


def _register_allure_bridge(config: pytest.Config) -> None:
    """Register the bridge once the session is known to have scenarios. Other sessions do not wait for its imports."""
    if config.getoption("--alluredir", None) and not config.pluginmanager.has_plugin(_ALLURE_BRIDGE):
        from fenceline.report.allure_bridge import AllureBridge

        history = None if _is_remote_worker(config) else lambda: history_file(config, runs_dir(config))
        config.pluginmanager.register(AllureBridge(config, is_scenario, history), _ALLURE_BRIDGE)


def _is_simulated(config: pytest.Config) -> bool:
    from fenceline.machines.drivers import DRIVERS

    driver = option(config, "driver")  # "auto" never chooses a simulation
    return driver in DRIVERS and DRIVERS.find(driver).uses_virtual_time


def pytest_sessionstart(session: pytest.Session) -> None:
    """Delete the project's expired runs."""
    config = session.config
    # A replay has a runs folder of its own, and must not lose the run that it replays.
    keeps_all = option(config, "runs-dir") or config.option.collectonly or hasattr(config, "workerinput")
    try:
        if not keeps_all and config.getini(KEEP_DAYS_INI):
            from fenceline.report.retention import delete_expired

            delete_expired(project_of(config), TerminalWriter(config))
    except (FencelineError, TypeError) as error:  # pytest raises TypeError for a TOML value that is not a string
        raise pytest.UsageError(f"fenceline: {error}") from None


def pytest_report_collectionfinish(config: pytest.Config, items: Sequence[pytest.Item]) -> list[str]:
    return _header(config) if any(map(is_scenario, items)) else []


def _header(config: pytest.Config) -> list[str]:
    """Return the line that precedes the scenarios, unless the options suppress pytest's header."""
    if config.get_verbosity() < 0 or config.getoption("no_header", False):
        return []
    driver = option(config, "driver")
    clocks = " (times in [ ] are the host's, all others the simulation's)" if _is_simulated(config) else ""
    return [f"fenceline: driver {driver}, seed {option(config, 'seed')}{clocks}"]


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    return False if is_skipped_by_name(collection_path, config) else None


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    feature = collect(file_path, parent)
    if feature is not None:
        escape_terminal_output(parent.config)
    return feature


@pytest.hookimpl(wrapper=True, tryfirst=True, specname="pytest_collection_modifyitems")
def pytest_collection_modifyitems_first(session: pytest.Session, items: list[pytest.Item]) -> Generator[None]:
    """Add the features that only Fenceline can run, now that the test modules have bound theirs."""
    items.extend(collect_remaining(session))
    return (yield)


@pytest.hookimpl(trylast=True)  # the repetition's number must follow the Examples values in the test id
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Run a test on each topology of its marker, and as often as ``--fenceline-repeat N``, or else the test, says.

    A percentile gate may require more. The repetitions reuse one cluster. In virtual time each has its own simulation
    and seed.
    """
    definition = metafunc.definition
    if not is_scenario(definition):
        return
    if (
        (marker := definition.get_closest_marker(FENCELINE))
        and len(marker.args) > 1
        and FENCELINE in metafunc.fixturenames
    ):
        metafunc.parametrize(FENCELINE, marker.args, indirect=True)
    count = highest_run_count(definition)
    if count > 1:
        metafunc.fixturenames.append(REPETITION_PARAMETER)
        metafunc.parametrize(REPETITION_PARAMETER, range(1, count + 1))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Group the scenarios by cluster, and skip those that are tagged for another driver."""
    from fenceline.machines.drivers import DRIVERS, resolve_driver_name

    scenarios = list(filter(is_scenario, items))
    if not scenarios:
        return
    if problem := next(filter(None, map(marker_problem, scenarios)), None):
        raise pytest.UsageError(f"fenceline: {problem}")
    if option(config, "set"):
        from fenceline.scenario.variation_check import variation_problem

        if problem := variation_problem(config, scenarios):
            raise pytest.UsageError(f"fenceline: {problem}")
    if channel := getattr(config, "workerinput", {}).get(_HAS_SCENARIOS):
        channel.send(True)
    escape_terminal_output(config)
    _end_on_sigterm(config)
    GateChecker.announce(scenarios)
    items[:] = group_by_cluster(items)
    driver = option(config, "driver")
    for item in scenarios:
        if item.get_closest_marker("known_defect"):
            item.add_marker(pytest.mark.xfail(reason=_KNOWN_DEFECT, raises=InvariantViolated, strict=False))
        for needed in DRIVERS:
            if item.get_closest_marker(needed):
                chosen = resolve_driver_name(driver, option(config, "libvirt-uri"))
                if chosen != needed:
                    item.add_marker(
                        pytest.mark.skip(
                            reason=f"needs machines of the {needed} driver: --fenceline-driver={needed} (now: {chosen})"
                        )
                    )


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool | None:
    """If scenarios were collected and need root, restart pytest as root of a user namespace. Use idle cores."""
    config = session.config
    if config.option.collectonly or hasattr(config, "workerinput") or not any(map(is_scenario, session.items)):
        return None
    _check_host(config)
    _enter_user_namespace(config)
    _move_private_files(config)
    if len(session.items) == 1 or not builds_here(config):
        return None
    from fenceline.scenario.parallel import run_in_parallel, workers_for

    if (workers := workers_for(session)) == 1:
        return None
    if config.get_verbosity() >= 0:
        config.get_terminal_writer().line(f"fenceline: {workers} clusters at a time; -n 0 runs one")
    config.stash[_WORKERS] = []
    run_in_parallel(session, workers)
    return True


def _move_private_files(config: pytest.Config) -> None:
    """Convert the runs that earlier versions left, so that the folders which get new runs can be published."""
    from fenceline.report.old_runs import make_all_publishable

    make_all_publishable(project_of(config).runs.parent, TerminalWriter(config))
    if option(config, "runs-dir"):
        make_all_publishable(runs_dir(config), TerminalWriter(config))


def _check_host(config: pytest.Config) -> None:
    """End the session with one message if the scenarios need machines on this host, and it cannot run any."""
    if not builds_here(config):
        return
    try:
        require_supported_host()
    except HostError as error:
        raise pytest.UsageError(f"fenceline: {error}") from None


def _enter_user_namespace(config: pytest.Config) -> None:
    from fenceline.host import rootless
    from fenceline.machines.drivers import needs_network

    if (
        not builds_here(config)
        or rootless.is_root()
        or not needs_network(option(config, "driver"), option(config, "libvirt-uri"))
    ):
        return
    arguments = list(config.invocation_params.args)
    if arguments and sys.orig_argv[-len(arguments) :] != arguments:
        raise pytest.UsageError(
            "fenceline: scenarios need root, or `pytest` from the command line, which makes a user namespace"
        )
    capture = config.pluginmanager.get_plugin("capturemanager")
    if capture is not None:
        capture.stop_global_capturing()
    try:
        rootless.reexec_if_unprivileged(sys.orig_argv)
    except HostError as error:
        raise pytest.UsageError(f"fenceline: {error}") from None


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    """Let an xdist worker say whether it has scenarios. The controller gets only their ids."""
    node.workerinput[_SEED] = option(node.config, "seed")
    node.fenceline_messages = []
    node.workerinput[_HAS_SCENARIOS] = channel = node.gateway.newchannel()
    channel.setcallback(node.fenceline_messages.append)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_node_collection_finished(node: Any) -> None:
    """Make the xdist controller, which collects nothing itself, wait for its workers to clean up."""
    if node.config.getini(FEATURES_INI):  # a feature that cannot be collected has no id
        escape_terminal_output(node.config)
    if node.fenceline_messages:
        escape_terminal_output(node.config)
        _check_host(node.config)
        _enter_user_namespace(node.config)  # the workers end when this process is replaced
        _register_allure_bridge(node.config)
        if _WORKERS not in node.config.stash:  # the first worker with scenarios
            for line in _header(node.config):
                node.config.get_terminal_writer().line(line)
            _move_private_files(node.config)
        _end_on_sigterm(node.config)
        node.nodemanager.EXIT_TIMEOUT = _WORKER_EXIT_TIMEOUT_S
        # execnet, which starts xdist's workers, has no public access to their processes
        node.config.stash.setdefault(_WORKERS, []).append(node.gateway._io.popen)


def _end_on_sigterm(config: pytest.Config) -> None:
    """Make SIGTERM take the clusters down, like Ctrl-C, instead of leaving them to `fenceline reap`.

    Further signals are ignored during the teardown. Workers get the signal at once, because xdist would wait 5 s.
    """
    if threading.current_thread() is not threading.main_thread() or signal.getsignal(signal.SIGTERM) != signal.SIG_DFL:
        return
    from fenceline.host.process import signal_child

    def end(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        for worker in config.stash.get(_WORKERS, []):
            signal_child(worker, signal.SIGTERM)
        raise Terminated("SIGTERM")

    def restore_default(number: int) -> None:
        signal.signal(number, signal.SIG_DFL)

    for number in (signal.SIGTERM, signal.SIGHUP):  # SIGHUP: the terminal was closed
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, end)
            config.add_cleanup(functools.partial(restore_default, number))


def _make_pool(config: pytest.Config) -> ClusterPool:
    from fenceline.bring_up.cluster import ClusterOptions
    from fenceline.core.progress import Progress
    from fenceline.scenario.pool import ClusterPool

    if option(config, "driver") == ATTACH:
        from fenceline.scenario.live_pool import LivePool

        return LivePool(project_of(config), Progress(TerminalWriter(config)), option(config, "abort-probe"))
    options = ClusterOptions(
        option(config, "driver"),
        option(config, "libvirt-uri"),
        tuple(str(Path(path).absolute()) for path in option(config, "deb")),
        option(config, "time-scale"),
    )
    if kept := config.pluginmanager.get_plugin(KEPT_SESSION):
        kept.pool.begin_session(options, not option(config, "no-snapshots"), TerminalWriter(config), is_quiet(config))
        return cast(ClusterPool, kept.pool)
    return ClusterPool(
        options,
        Progress(TerminalWriter(config), is_quiet(config)),
        reuse=not option(config, "rebuild"),
        snapshots=not option(config, "no-snapshots"),
    )


def _pool_of(config: pytest.Config) -> ClusterPool:
    if _POOL not in config.stash:
        config.stash[_POOL] = _make_pool(config)
        # pytest skips the fixtures' teardown if another plugin fails at the session's end
        config.add_cleanup(config.stash[_POOL].end_session)
    return config.stash[_POOL]


@pytest.fixture(scope="session")
def fenceline_pool(request: pytest.FixtureRequest) -> Iterator[ClusterPool]:
    """The session's cluster pool."""
    pool = _pool_of(request.config)
    yield pool
    pool.end_session()


@pytest.fixture
def fenceline_context(request: pytest.FixtureRequest, fenceline_pool: ClusterPool) -> Iterator[ScenarioContext]:
    """The ``ScenarioContext`` of the current scenario: its run, and its cluster once a step has brought one up."""
    from fenceline.scenario.context import ScenarioContext
    from fenceline.scenario.forked_test import boot_seed_of
    from fenceline.scenario.provenance import provenance_of_test
    from fenceline.scenario.run import Run, RunInfo

    config, repetition = request.config, repetition_of(request.node)
    # Allure's labels are marks too. They would make the log depend on --alluredir, and a replay diverge.
    tags = tuple(
        sorted(mark.name for mark in request.node.iter_markers() if mark.name not in ("allure_label", FENCELINE))
    )
    title = title_of(request.node)
    info = RunInfo(
        title,
        request.node.nodeid,
        tags,
        repetition_seed(option(config, "seed"), repetition or 1),
        option(config, "driver"),
        repetition or 1,
        request.node.stash.get(_POINT, option(config, "point")),
        repetition is not None,
        boot_seed_of(request.node) if _is_simulated(config) else None,
    )
    with reporting_full_disk(runs_dir(config)):
        require_space(runs_dir(config))
        run = Run(Run.new_folder(runs_dir(config), title), info, fenceline_pool.log)
    run.provenance = provenance_of_test(request.node)
    request.addfinalizer(functools.partial(os.close, mark_in_use(run.folder)))
    context = ScenarioContext(
        run, fenceline_pool, project_of(config).topologies, option(config, "release"), option(config, "set")
    )
    request.node.stash[_CONTEXT] = context
    request.node.stash[FAILURE_TEXT] = ""  # the reruns of a sweep share the item
    yield context
    if context.run.topology is not None and not context.is_finished:
        # The judge knows nothing of how such a test ended.
        context.finish(FencelineError("the test is no plain pytest function, so its result is unknown"))
        request.addfinalizer(lambda: pytest.fail(f"{title} cannot be judged: write it as a plain pytest function"))
    if context.has_cluster and request.node.stash[FAILURE_TEXT] and option(config, "keep-on-failure"):
        from fenceline.lab.kept_cluster import keep_until_down

        fenceline_pool.progress.notice("\n" + request.node.stash[FAILURE_TEXT])
        keep_until_down(context)
    elif context.has_cluster:
        problems = fenceline_pool.release(context.cluster, context.run.judgement)
        if problems:
            fenceline_pool.progress.notice(
                "the cluster was taken down, because it could not be healed: " + "; ".join(problems)
            )
    if fenceline_pool.stop_reason:
        request.session.shouldfail = f"fenceline: the run is stopped, because {fenceline_pool.stop_reason}"


@pytest.fixture(name=FENCELINE)
def scenario_fixture(request: pytest.FixtureRequest, fenceline_context: ScenarioContext) -> Scenario:
    """A healthy cluster of the topology that the test's marker ``fenceline`` names."""
    from fenceline.api.scenario import Scenario
    from fenceline.model.setting_paths import merged

    marker = request.node.get_closest_marker(FENCELINE)
    if not (marker and marker.args):  # a step definition has asked for it
        return Scenario(fenceline_context)
    topology = getattr(request, "param", marker.args[0])

    def bring_up() -> None:
        with fenceline_context.steps.running("given", f'Given the topology "{topology}" is up'):
            changes: dict[str, Any] = {}
            for patch in marker_options(request.node, "changes"):
                changes = merged(changes, patch or {})
            fenceline_context.bring_up(topology, marker_option(request.node, "service"), changes or None)

    request.node.stash[_SCENARIO] = Scenario(fenceline_context, bring_up)
    return request.node.stash[_SCENARIO]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None]:
    """Skip a scenario that must not run. Judge its run if a fixture fails on the cluster."""
    __tracebackhide__ = True
    if is_scenario(item) and {title_of(item), written_title(item)} & {*option(item.config, "exclude")}:
        item.add_marker(pytest.mark.skip(reason="--fenceline-exclude"))
    try:
        return (yield)
    except BaseException as error:
        if _CONTEXT in item.stash and not item.stash[_CONTEXT].is_finished:
            _conclude(item, error)
        raise


@pytest.hookimpl(specname="pytest_runtest_protocol")
def pytest_runtest_protocol_from_template(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """Run a scenario in virtual time, from a template if that saves time."""
    if not (is_scenario(item) and _is_simulated(item.config)):
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    _run_simulated(item, nextitem)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def _run_simulated(item: pytest.Item, nextitem: pytest.Item | None) -> None:
    from fenceline.scenario.forked_test import run_forked, tear_down

    is_swept = getattr(item, "originalname", "") in getattr(item.parent, "swept", ())
    runs_again = is_swept and option(item.config, "point") is None
    reports = run_forked(item, item if runs_again else nextitem, _pool_of(item.config))
    if reports is None:
        runtestprotocol(item, nextitem=nextitem)
        return
    _show_file_name_again(item.config)
    for report in (*reports[:-1], tear_down(item, nextitem, reports[-1])):
        if points := getattr(report, _SWEEP_POINTS, None):
            item.stash[_POINTS] = points
        item.ihook.pytest_runtest_logreport(report=report)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None, object, object]:
    """After the first run of a scenario with a sweep step, run it again for each injection point."""
    result = yield
    for point in item.stash.get(_POINTS, []):
        if item.session.shouldfail:
            break
        item.stash[_POINT] = point
        _run_simulated(item, nextitem)
        # Allure ends a result here. Otherwise the next point would overwrite its status.
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return result


@pytest.hookimpl(wrapper=True, specname="pytest_runtestloop")
def pytest_runtestloop_on_full_disk(session: pytest.Session) -> Generator[None, object, object]:
    """Report in one line that the disk was full when another plugin, such as Allure, wrote its files."""
    try:
        return (yield)
    except OSError as error:
        if not (is_caused_by_full_disk(error) and _has_scenarios(session)):
            raise
        _stop_for_full_disk(session, Path(error.filename or runs_dir(session.config)))
        raise session.Failed(session.shouldfail) from error


@pytest.hookimpl(wrapper=True, trylast=True)  # inside the terminal's, so that the summary is still printed
def pytest_sessionfinish(session: pytest.Session) -> Generator[None]:
    """Remove a template. Report in one line that the disk was full when pytest wrote its cache or the JUnit file."""
    if _POOL in session.config.stash:
        session.config.stash[_POOL].end_session()
    try:
        return (yield)
    except OSError as error:
        if not (is_caused_by_full_disk(error) and _has_scenarios(session)):
            raise
        _stop_for_full_disk(session, Path(error.filename or session.config.rootpath))
        session.exitstatus = session.exitstatus or pytest.ExitCode.TESTS_FAILED
        return None


def _has_scenarios(session: pytest.Session) -> bool:
    return _WORKERS in session.config.stash or any(map(is_scenario, session.items))


def _stop_for_full_disk(session: pytest.Session, folder: Path) -> None:
    """Run no further scenario: none could keep its evidence."""
    session.shouldfail = session.shouldfail or f"fenceline: {DiskFullError(folder)}"


def _hit_full_disk(item: pytest.Item, error: BaseException) -> bool:
    """Whether a full disk is the reason why the scenario ``item`` failed with ``error``."""
    context = item.stash.get(_CONTEXT, None)
    if context is None or (judgement := context.run.judgement) is None:
        return is_caused_by_full_disk(error)
    return judgement.verdict is Verdict.BROKEN and (context.run.hit_full_disk or is_full(context.run.folder))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Explain a failure, and give each rerun of a sweep its own test id.

    Report a full disk in one line, and end the session."""
    report = yield
    context = item.stash.get(_CONTEXT, None)
    if is_scenario(item):
        setattr(report, IS_SCENARIO, True)
    if context and context.run.judgement and (call.when == "call" or (call.when == "setup" and call.excinfo)):
        setattr(report, RUN_FOLDER, str(context.run.folder))
    has_failed = report.failed or hasattr(report, "wasxfail")
    if context and not context.is_finished and call.excinfo and has_failed:  # a subtest, after which the test goes on
        context.record_error(call.excinfo.value)
    if report.failed and context and context.run.judgement and context.run.judgement.verdict is Verdict.PASS:
        with contextlib.suppress(OSError):  # a full disk may be the reason
            context.run.note(test_failed=True)
    if call.when == "call" and _POINTS in item.stash and _POINT not in item.stash:
        setattr(report, _SWEEP_POINTS, item.stash[_POINTS])
    if context and context.run.judgement and call.excinfo and getattr(report, "wasxfail", "") == _KNOWN_DEFECT:
        report.wasxfail += f": {context.run.judgement.reason}"  # so that a reader can notice another defect
        context.pool.progress.notice(report.wasxfail)
    if report.failed and call.when == "call" and call.excinfo:
        show_failure_text(item, report, call.excinfo.value)
    if context and has_failed and (masked := context.run.log.mask(report.longreprtext)) != report.longreprtext:
        report.longrepr = masked  # a traceback shows the values of arguments
    if report.failed and call.excinfo and is_scenario(item) and _hit_full_disk(item, call.excinfo.value):
        report.longrepr = f"BROKEN: {DiskFullError(runs_dir(item.config))}"
        _stop_for_full_disk(item.session, runs_dir(item.config))
    if (point := item.stash.get(_POINT, None)) is not None:
        suffix = f" at {point / 1e9:.9f} s"
        if hasattr(item.config, "workerinput"):
            # A pytest-xdist worker must report under the test's own id, so the controller appends the suffix.
            setattr(report, _ID_SUFFIX, suffix)
        else:
            report.nodeid += suffix
    return report


@pytest.hookimpl(tryfirst=True)
def pytest_report_teststatus(report: pytest.TestReport, config: pytest.Config) -> tuple[str, str, str] | None:
    """Print no letter for a scenario that has a line of its own with ``-q``."""
    if is_quiet(config) and hasattr(report, RUN_FOLDER) and not hasattr(report, "wasxfail"):
        return report.outcome, "", report.outcome.upper()
    return None


@pytest.hookimpl(wrapper=True)
def pytest_report_from_serializable(config: pytest.Config, data: dict[str, Any]) -> Generator[None, Any, Any]:
    """Add the injection point to the id of a report from a pytest-xdist worker."""
    report = yield
    if (suffix := data.get(_ID_SUFFIX)) and not hasattr(config, "workerinput"):
        report.nodeid += suffix
    return report


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Generator[None, object, object]:
    """Judge the run after a scenario's steps."""
    __tracebackhide__ = True
    try:
        if scenario := pyfuncitem.stash.get(_SCENARIO, None):
            scenario._started()
        result = yield
    except BaseException as error:
        if _CONTEXT in pyfuncitem.stash:
            _conclude(pyfuncitem, error)
        raise
    if _CONTEXT in pyfuncitem.stash:
        # pytest-check fails a test only in its report, when the verdict has been saved.
        if (soft_assertions := sys.modules.get("pytest_check")) and soft_assertions.any_failures():
            pyfuncitem.stash[_CONTEXT].record_error(CheckFailed("a soft assertion of pytest-check failed"))
        _conclude(pyfuncitem, None)
    return result


def _conclude(item: pytest.Item, error: BaseException | None) -> None:
    """Judge and report the run of ``item``, which raised ``error``.

    Raises:
        InvariantViolated, NotJudged: If the run did not pass, unless ``error`` fails the test already.
    """
    from fenceline.core.masking import mask_error
    from fenceline.scenario.step_log import SKIPS

    context = item.stash[_CONTEXT]
    if error is not None:
        mask_error(error, context.run.log.mask)
    try:
        judgement = context.finish(error)
    except Exception as failure:
        if error is None:
            raise
        error.add_note(f"and the run could not be judged: {failure!r}")
        return
    if judgement is None:
        return
    try:
        report_result(item, context, judgement, error is not None or judgement.verdict is not Verdict.PASS)
    except Exception as failure:  # a reporting error must hide neither the verdict nor the step's error
        reraise_interrupt(failure)
        context.pool.progress.notice(f"the result could not be reported: {failure!r}")
    is_skipped = isinstance(error, SKIPS)
    if error is not None and not (is_skipped and judgement.verdict in (Verdict.FAIL, Verdict.BROKEN)):
        return
    if context.sweep_range is not None and context.run.info.point_ns is None:
        from fenceline.judge.verdict import load_run

        item.stash[_POINTS] = context.sweep_range.points(load_run(context.run.folder)[0])
        context.run.note(points=item.stash[_POINTS])
    if judgement.verdict is not Verdict.PASS:
        error_class = InvariantViolated if judgement.verdict is Verdict.FAIL else NotJudged
        raise error_class(
            f"verdict {judgement.verdict}: {judgement.reason}\n"
            f"run folder: {context.run.folder}; judge it again: fenceline runs judge {context.run.folder}"
        )


class InvariantViolated(CheckFailed):
    """The verdict is FAIL."""


class NotJudged(FencelineError):
    """The verdict is UNKNOWN, INVALID or BROKEN, so the run says nothing about the cluster."""


def pytest_bdd_before_scenario(request: pytest.FixtureRequest, scenario: GherkinScenario) -> None:
    # create the context now, so that the first step is shown and recorded like the others
    if is_scenario(request.node):
        if builds_here(request.config):
            _check_fault_requirements(request.config, scenario)
        _show_file_name_again(request.config)
        request.getfixturevalue(CONTEXT_FIXTURE)
    use_standard_texts(scenario.steps, project_of(request.config).topologies)


def _show_file_name_again(config: pytest.Config) -> None:
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    if reporter is not None:  # a worker of pytest-xdist has none
        reporter.currentfspath = None


def _check_fault_requirements(config: pytest.Config, scenario: GherkinScenario) -> None:
    """Check, before anything is built, that this host can inject all faults of ``scenario``.

    Raises:
        NotJudged: If it cannot. The message names the faults and what is missing.
    """
    from fenceline.faults.requirements import local_environment, unmet_requirements
    from fenceline.scenario.feature_checks import step_definitions
    from fenceline.scenario.step_requirements import faults_of

    names = faults_of(scenario.steps, step_definitions(), project_of(config).topologies)
    if not names:
        return
    environment = config.stash.get(_FAULT_ENVIRONMENT, None)
    if environment is None:
        environment = config.stash[_FAULT_ENVIRONMENT] = local_environment(
            option(config, "driver"), option(config, "libvirt-uri")
        )
    problems = unmet_requirements(names, environment)
    if problems:
        raise NotJudged("; ".join(problems))


def pytest_bdd_before_step(request: pytest.FixtureRequest, step: Step) -> None:
    if context := request.node.stash.get(_CONTEXT, None):
        context.steps.begin(step.type, _text_of(step))
        if (reading := getattr(step, "reading", None)) and str(reading) != written_text(step):
            context.progress(f"  read as: {reading}")


def pytest_bdd_before_step_call(step: Step, step_func_args: dict[str, object]) -> None:
    if reading := getattr(step, "reading", None):
        step_func_args.update(reading.call_options)


def pytest_bdd_after_step(request: pytest.FixtureRequest, step: Step) -> None:
    if context := request.node.stash.get(_CONTEXT, None):
        context.steps.end(_text_of(step))


@pytest.hookimpl(tryfirst=True)  # Allure must get the error with its secrets masked
def pytest_bdd_step_error(
    request: pytest.FixtureRequest, scenario: GherkinScenario, step: Step, step_func: Callable, exception: BaseException
) -> None:
    from fenceline.scenario.step_requirements import detected_harm

    if context := request.node.stash.get(_CONTEXT, None):
        context.steps.end(_text_of(step), exception, detected_harm(step_func))
        later = scenario.steps[[each is step for each in scenario.steps].index(True) + 1 :]
        if later and context.run.topology is not None:  # otherwise the run has no folder yet
            context.run.note(unreached_steps=list(map(_text_of, later)))


def _text_of(step: Step) -> str:
    return f"{step.keyword} {written_text(step)}".strip()
