"""The pytest plugin: options, the scene of a scenario, the verdict at its end."""

from __future__ import annotations

import functools
import random
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Generator, Iterator
from pathlib import Path
from typing import Any

import pytest
from _pytest.runner import runtestprotocol

from fenceline.core import trust
from fenceline.core.disk_space import (
    DiskFullError,
    is_caused_by_full_disk,
    is_full,
    reporting_full_disk,
    reports_full_disk,
    require_space,
)
from fenceline.core.errors import ClusterSilent, FencelineError, Undecided
from fenceline.model.verdict import Verdict
from fenceline.scenario.featurefile import FeatureFile, by_cluster, collect
from fenceline.scenario.names import REPEAT, REPEAT_TAG, SCENE
from fenceline.scenario.options import add_options, add_short_options, given, option, project_of
from fenceline.scenario.shown import Say, failover_times, go_on_unless_interrupted, into_history, show

#: The tags of a feature that mean something to us.
_MARKERS = (f"{REPEAT}(N): the scenario is run N times",
            "known_bad: a promise is broken on purpose, and that must be seen",
            "twin: what a known_bad scenario does, on a cluster without its mistake; no promise may break")

_SCENE = pytest.StashKey()
_POOL = pytest.StashKey()
_PLACE = pytest.StashKey()
_TAKEN_DOWN = 180  # s after which pytest-xdist kills a worker: in its 10 s no run is judged and no cluster taken down
_WORKERS = pytest.StashKey[list[subprocess.Popen]]()  # pytest-xdist's, those that have features
# where a scenario is still to be played again (ns of its log), and where it is played now: fenceline.scenario.swept
_POINTS, _POINT = pytest.StashKey[list[int]](), pytest.StashKey[int]()
_REPETITION = "fenceline_repetition"  # the parameter of a scenario that is repeated


class Terminated(KeyboardInterrupt):
    """SIGTERM: the session ends as by Ctrl-C."""


def pytest_addoption(parser: pytest.Parser) -> None:
    add_options(parser)


@pytest.hookimpl(wrapper=True)
def pytest_load_initial_conftests(parser: pytest.Parser) -> Generator[None]:
    """Plugins and conftests have their options by then."""
    result = yield
    add_short_options(parser)
    return result


def pytest_configure(config: pytest.Config) -> None:
    from fenceline.machines.drivers import DRIVERS
    trust.grant_options(config.option)
    for marker in (*_MARKERS, *(f"{name}: runs on {kind.title} only" for name, kind in DRIVERS.items())):
        config.addinivalue_line("markers", marker)
    if option(config, "seed") is None:
        config.option.fenceline_seed = random.SystemRandom().randrange(2**32)
    if config.getoption("--alluredir", None):
        from fenceline.report.allure_bridge import AllureBridge
        config.pluginmanager.register(AllureBridge(config, lambda item: isinstance(item.parent, FeatureFile)),
                                      "fenceline-allure")
    if _elsewhere(config):
        _spread(config)


def _elsewhere(config: pytest.Config) -> str | None:
    """Where the scenarios run, if not here: a scheduler, or the URI of a libvirt to which SSH leads."""
    uri = option(config, "libvirt-uri")
    return option(config, "scheduler") or (uri if "+ssh:" in (uri or "") else None)


def _spread(config: pytest.Config) -> None:
    """The scenarios are run elsewhere."""
    from fenceline.chaos.workers.fleet import Fleet
    from fenceline.chaos.workers.ssh import SshWorker
    from fenceline.chaos.workers.identity import identity
    from fenceline.chaos.workers.remote_scenarios import RemoteScenarios, run_scenario_job
    from fenceline.machines.drivers import AUTO
    if getattr(config.option, "numprocesses", None) or option(config, "deb"):
        raise pytest.UsageError("fenceline: where scenarios run on other hosts there is no -n (each worker says how "
                                "many clusters it runs) and no --fenceline-deb (its files are here)")
    where, allure, say = _elsewhere(config), config.getoption("--alluredir", None), Say(config)
    options = given(config, "seed", "repeat", "rebuild", "release")
    if option(config, "scheduler"):
        join = functools.partial(Fleet, where, identity(), say, run_scenario_job, option(config, "certificates"))
        options += given(config, "driver", "libvirt-uri")
    else:
        join = functools.partial(SshWorker, where, identity(), say)
        options += ["--fenceline-driver=libvirt"] if option(config, "driver") == AUTO else given(config, "driver")
    config.pluginmanager.register(
        RemoteScenarios(join, options, _runs(config), Path(allure) if allure else None,
               lambda folder: into_history(config, folder, say)), "fenceline-elsewhere")


def _runs(config: pytest.Config) -> Path:
    """Where run folders go."""
    return Path(option(config, "runs-dir") or project_of(config).runs)


def pytest_report_header(config: pytest.Config) -> str:
    return f"fenceline: driver {option(config, 'driver')}, seed {option(config, 'seed')}"


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> FeatureFile | None:
    return collect(file_path, parent) if file_path.suffix == ".feature" else None


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """``--fenceline-repeat N``, else the tag ``@repeat(N)``: each scenario N times, one after the other, on a cluster
    that is reused in between; in virtual time each in a world of its own seed, unless ``--fenceline-reuse``."""
    tag = metafunc.definition.get_closest_marker(REPEAT)
    count = option(metafunc.config, "repeat") or (tag.args[0] if tag else 1)
    if count > 1 and isinstance(metafunc.definition.parent, FeatureFile):
        metafunc.fixturenames.append(_REPETITION)
        metafunc.parametrize(_REPETITION, range(1, count + 1))


@pytest.hookimpl(tryfirst=True)  # pytest-bdd's own takes every tag
def pytest_bdd_apply_tag(tag: str, function: Callable[..., object]) -> bool | None:
    """``@repeat(N)`` as a marker with its number; every other tag is pytest-bdd's own business."""
    match = re.fullmatch(REPEAT_TAG, tag)
    if match is None:
        return None
    getattr(pytest.mark, REPEAT)(int(match[1]))(function)
    return True


def pytest_terminal_summary(terminalreporter: object, config: pytest.Config) -> None:
    """The distribution of each scenario that ran more than once: of one row of an outline, on one topology."""
    lines = failover_times(terminalreporter.getreports("passed"), option(config, "seed"))
    if lines:
        terminalreporter.section("failover times")
    for line in lines:
        terminalreporter.write_line(line)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Scenarios of one cluster are played one after the other; one that needs a certain driver is skipped on the other,
    saying so."""
    from fenceline.machines.drivers import DRIVERS, resolve_driver_name
    features = [item for item in items if isinstance(item.parent, FeatureFile)]
    if not features:
        return
    _end_on_sigterm(config)
    items[:] = by_cluster(items)
    driver = option(config, "driver")
    for item in features:
        for needed in DRIVERS:
            if item.get_closest_marker(needed):
                chosen = resolve_driver_name(driver, option(config, "libvirt-uri"))
                if chosen != needed:
                    item.add_marker(pytest.mark.skip(reason=f"needs machines of the {needed} driver: "
                                                            f"--fenceline-driver={needed} (now: {chosen})"))


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config: pytest.Config) -> None:
    """An ordinary user's run with workers is root of a user namespace before they are: here nobody knows yet whether
    there are machines in it."""
    if getattr(config.option, "numprocesses", None) and not config.option.collectonly:
        _become_root_of_its_own(config)


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> None:
    """An ordinary user's run with machines goes on, anew, as root of a user namespace."""
    if (not session.config.option.collectonly and not hasattr(session.config, "workerinput")
            and any(isinstance(item.parent, FeatureFile) for item in session.items)):
        _become_root_of_its_own(session.config)


def _become_root_of_its_own(config: pytest.Config) -> None:
    from fenceline.core.errors import HostError
    from fenceline.host import rootless
    from fenceline.machines.drivers import needs_network
    if (rootless.is_root() or _elsewhere(config)
            or not needs_network(option(config, "driver"), option(config, "libvirt-uri"))):
        return
    words = list(config.invocation_params.args)
    if words and sys.orig_argv[-len(words):] != words:
        raise pytest.UsageError("fenceline: scenarios need root, or `pytest` from the command line, which makes a user "
                                "namespace")
    capture = config.pluginmanager.get_plugin("capturemanager")
    if capture is not None:
        capture.stop_global_capturing()
    try:
        rootless.reexec_if_unprivileged(sys.orig_argv)
    except HostError as error:
        raise pytest.UsageError(f"fenceline: {error}") from None


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_node_collection_finished(node: Any, ids: list[str]) -> None:
    """The process that has workers collects nothing itself; it must not end before they have."""
    if any(".feature::" in identity for identity in ids):
        _end_on_sigterm(node.config)
        node.nodemanager.EXIT_TIMEOUT = _TAKEN_DOWN
        # execnet, by which pytest-xdist starts its workers, keeps their processes to itself
        node.config.stash.setdefault(_WORKERS, []).append(node.gateway._io.popen)


def _end_on_sigterm(config: pytest.Config) -> None:
    """SIGTERM takes down what stands, like Ctrl-C, rather than leave it to `fenceline reap`. Once: who is asked twice
    is still at it. Workers are told at once: pytest-xdist would let them be for 5 s."""
    if threading.current_thread() is not threading.main_thread() or signal.getsignal(signal.SIGTERM) != signal.SIG_DFL:
        return
    from fenceline.host.process import signal_child

    def end(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        for worker in config.stash.get(_WORKERS, []):
            signal_child(worker, signal.SIGTERM)
        raise Terminated("SIGTERM")
    for number in (signal.SIGTERM, signal.SIGHUP):  # SIGHUP: the terminal was closed
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, end)
            config.add_cleanup(functools.partial(signal.signal, number, signal.SIG_DFL))


@pytest.fixture(scope="session")
def fenceline_pool(request: pytest.FixtureRequest) -> Iterator[object]:
    """The clusters of this session."""
    from fenceline.cluster.cluster import ClusterOptions
    from fenceline.core.progress import Progress
    from fenceline.scenario.pool import ClusterPool
    config = request.config
    options = ClusterOptions(option(config, "driver"), option(config, "libvirt-uri"),
                             tuple(str(Path(path).absolute()) for path in option(config, "deb")))
    pool = ClusterPool(options, Progress(Say(config)), reuse=not option(config, "rebuild"),
                       reuse_worlds=option(config, "reuse"))
    config.stash[_POOL] = pool
    config.add_cleanup(pool.close)  # pytest skips the fixtures' teardown if another plugin fails at the session's end
    yield pool
    pool.close()


@pytest.fixture
def fenceline_scene(request: pytest.FixtureRequest, fenceline_pool: object) -> Iterator[object]:
    """The scene of one scenario: its run, and in time its cluster."""
    from fenceline.scenario.run import Run, RunInfo
    from fenceline.scenario.scene import ScenarioContext
    config = request.config
    if request.node.originalname in getattr(request.node.parent, "swept", ()):
        fenceline_pool.close()  # each play is to be the same up to its moment: in a world of its own
    tags = tuple(sorted(mark.name for mark in request.node.iter_markers()))
    title = (request.node.function.__doc__ or "").partition(": ")[2] or request.node.name
    number = getattr(request.node, "callspec", None)
    repetition = number.params.get(_REPETITION, 1) if number is not None else 1
    # each repetition has a seed of its own: the session's, and one more each time
    info = RunInfo(title, request.node.nodeid, tags, option(config, "seed") + repetition - 1, option(config, "driver"),
                   repetition, request.node.stash.get(_POINT, option(config, "point")))
    with reporting_full_disk(_runs(config)):
        require_space(_runs(config))
        run = Run(Run.new_folder(_runs(config), title), info, fenceline_pool.log)
    context = ScenarioContext(run, fenceline_pool, project_of(config).topologies, option(config, "release"))
    request.node.stash[_SCENE] = context
    yield context
    if context.has_cluster:
        problems = fenceline_pool.release(context.cluster, context.run.judgement)
        if problems:
            context.cluster.progress("the cluster was taken down, as it could not be healed: " + "; ".join(problems))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None, object, object]:
    """A scenario with a sentence "at every moment ..." was just played without it: now with it, at each point."""
    result = yield
    for point in item.stash.get(_POINTS, []):
        if item.session.shouldfail:
            break
        item.stash[_POINT] = point
        runtestprotocol(item, nextitem=nextitem)
    return result


@pytest.hookimpl(wrapper=True, specname="pytest_runtestloop")
def pytest_runtestloop_on_full_disk(session: pytest.Session) -> Generator[None, object, object]:
    """Report a full disk under another plugin's files, such as Allure's results, in one line."""
    try:
        return (yield)
    except OSError as error:
        if not (is_caused_by_full_disk(error) and _has_features(session)):
            raise
        _stop_for_full_disk(session, Path(error.filename or _runs(session.config)))
        raise session.Failed(session.shouldfail) from error


@pytest.hookimpl(wrapper=True, trylast=True)  # inside the terminal's, so that the summary is still printed
def pytest_sessionfinish(session: pytest.Session) -> Generator[None]:
    """Report a full disk under pytest's cache or the JUnit file in one line."""
    try:
        return (yield)
    except OSError as error:
        if not (is_caused_by_full_disk(error) and _has_features(session)):
            raise
        _stop_for_full_disk(session, Path(error.filename or session.config.rootpath))
        session.exitstatus = session.exitstatus or pytest.ExitCode.TESTS_FAILED
        return None


def _has_features(session: pytest.Session) -> bool:
    return _WORKERS in session.config.stash or any(isinstance(item.parent, FeatureFile) for item in session.items)


def _stop_for_full_disk(session: pytest.Session, folder: Path) -> None:
    """Run no further scenario: none could keep its evidence."""
    session.shouldfail = session.shouldfail or f"fenceline: {DiskFullError(folder)}"


def _hit_full_disk(item: pytest.Item, error: BaseException) -> bool:
    """Whether a full disk is the reason why the scenario ``item`` failed with ``error``."""
    context = item.stash.get(_SCENE, None)
    judgement = context and context.run.judgement
    if judgement is None:
        return is_caused_by_full_disk(error)
    return judgement.verdict is Verdict.BROKEN and (
        reports_full_disk(judgement.reason, context.run.folder) or is_full(context.run.folder))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]
                              ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """What is played at a point of its course is a test of its own. A full disk is one line, and ends the session."""
    report = yield
    if report.failed and call.excinfo and isinstance(item.parent, FeatureFile) \
            and _hit_full_disk(item, call.excinfo.value):
        report.longrepr = f"BROKEN: {DiskFullError(_runs(item.config))}"
        _stop_for_full_disk(item.session, _runs(item.config))
    if (point := item.stash.get(_POINT, None)) is not None:
        report.nodeid += f" at {point / 1e9:.9f} s"
    return report


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Generator[None, object, object]:
    """After a scenario's steps: its verdict, which alone decides. A step's own error is kept in front."""
    error: BaseException | None = None
    result = None
    try:
        result = yield
    except BaseException as caught:
        error = caught
    context = pyfuncitem.stash.get(_SCENE, None)
    if context is None:
        if error is not None:
            raise error
        return result
    try:
        judgement = context.finish(error)
    except Exception as failure:
        if error is None:
            raise
        error.add_note(f"and the run could not be judged: {failure!r}")
        raise error from None
    if judgement is not None:
        failed = error is not None or judgement.verdict is not Verdict.PASS
        try:
            show(pyfuncitem, context, judgement, failed)
        except Exception as failure:  # what can't be shown must not cost the verdict, nor the step's own error
            go_on_unless_interrupted(failure)
            context.say(f"the run can't be shown: {failure!r}")
    if error is not None:
        raise error
    if context.span is not None and context.run.info.point_ns is None:
        from fenceline.judge.verdict import load_run
        pyfuncitem.stash[_POINTS] = context.span.points(load_run(context.run.folder)[0])
    if judgement is not None and judgement.verdict is not Verdict.PASS:
        kind = PromiseBroken if judgement.verdict is Verdict.FAIL else NotJudged
        raise kind(f"verdict {judgement.verdict}: {judgement.reason}\n"
                   f"run folder: {context.run.folder}; judge it again: fenceline judge {context.run.folder}")
    return result


class PromiseBroken(AssertionError):
    """The verdict is FAIL."""


class NotJudged(FencelineError):
    """The verdict is UNKNOWN, INVALID or BROKEN: no statement about the cluster."""


def pytest_bdd_before_scenario(request: pytest.FixtureRequest, scenario: object) -> None:
    # before its first step, so that the first step is told and recorded like the others
    if isinstance(request.node.parent, FeatureFile):
        _refuse_what_is_lacking(request.config, scenario)
        reporter = request.config.pluginmanager.get_plugin("terminalreporter")
        if reporter is not None:  # a worker of pytest-xdist has none
            reporter.currentfspath = None  # the next scenario begins with its file's name again
        request.getfixturevalue(SCENE)


def _refuse_what_is_lacking(config: pytest.Config, scenario: object) -> None:
    """Before anything is built.

    Raises:
        NotJudged: the scenario needs a fault that this host can't inject: which, and what is lacking.
    """
    from fenceline.faults.requirements import unmet_requirements, local_environment
    from fenceline.scenario.features import known_contexts
    from fenceline.scenario.needs import faults_of
    names = faults_of(scenario.steps, known_contexts())
    if not names:
        return
    where = config.stash.get(_PLACE, None)
    if where is None:
        where = config.stash[_PLACE] = local_environment(option(config, "driver"), option(config, "libvirt-uri"))
    found = unmet_requirements(names, where)
    if found:
        raise NotJudged("; ".join(found))


def pytest_bdd_before_step(request: pytest.FixtureRequest, step: object) -> None:
    _record_step(request, step, "begin")


def pytest_bdd_after_step(request: pytest.FixtureRequest, step: object) -> None:
    _record_step(request, step, "passed")


def pytest_bdd_step_error(request: pytest.FixtureRequest, step: object, exception: BaseException) -> None:
    # only a broken expectation is the cluster's failure; the rest is told by `broken` and `fault.unconfirmed`; for how
    # long a cluster that could not tell its state may be silent, the judge knows
    status = ("failed" if isinstance(exception, AssertionError) else
              "undecided" if isinstance(exception, (ClusterSilent, Undecided)) else "error")
    _record_step(request, step, status, str(exception))


def _record_step(request: pytest.FixtureRequest, step: object, status: str, error: str | None = None) -> None:
    context = request.node.stash.get(_SCENE, None)
    if context is not None:
        context.run.log.record("scenario", None, "step", {
            "text": f"{step.keyword} {step.name}".strip(), "status": status, "error": error})
        if status == "begin":
            context.moments.step_begins(step.type)
            context.say(f"{step.keyword} {step.name}")
