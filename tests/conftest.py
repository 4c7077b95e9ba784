"""Settings of Hypothesis and of the garbage collector, and the fixtures of the real control plane.

A test that uses one of these fixtures is marked ``real`` automatically, and one with ``browser`` likewise.
If the binaries are not built, it is skipped. If ``CI`` is set, it fails instead. ``K8S`` selects the minor version.
The same holds for a test that needs Helm on a machine without it.
"""

import gc
import logging
import os
import sys
from collections import Counter, defaultdict
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest
from e2e.controlplane import build
from e2e.helm import NoHelmError
from hypothesis import HealthCheck, settings
from testkit.effort import cases
from testkit.live.pod_groups import BuiltInGroups
from testkit.sampling import CASES_PER_SAMPLE, sample
from testkit.servers.client import ApiClient
from testkit.servers.controlplane import ControlPlane

# CI tries the same examples each time, so that its failures can be reproduced.
settings.register_profile(
    "everywhere", max_examples=cases(100), deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.register_profile("ci", settings.get_profile("everywhere"), derandomize=True)
settings.load_profile("ci" if os.environ.get("CI") else "everywhere")

# Every fixture of the real control plane uses the first. It also builds kubectl.
BUILT = frozenset({"envtest_assets", "kubectl"})
ON_BOTH_SERVERS = ("cluster", "anywhere")  # fixtures

SLOWEST = (
    *("tests/hack/suites/", "tests/integration/", "tests/process/", "tests/property/", "tests/tools/remedies/"),
    *("tests/docs/test_installed.py", "tests/released/"),
)
COLLECT_AFTER = 50_000  # new objects; most tests make fewer, so their garbage is collected once, when they have ended


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Hide the modules and tests from the garbage collector. It would need half a second for each visit."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.set_threshold(COLLECT_AFTER)
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol() -> Generator[None, object, object]:
    """Collect a test's garbage, and hide what stays."""
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(call: pytest.CallInfo[None]) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Skip a test that lacks Helm. All get the same place and reason, so that the summary has one line for them."""
    report = yield
    if call.excinfo and call.excinfo.errisinstance(NoHelmError) and not os.environ.get("CI"):
        report.outcome = "skipped"
        report.longrepr = (__file__, 1, "Skipped: these tests need Helm; put helm on PATH to run them")
    return report


@pytest.hookimpl(tryfirst=True)  # before -m selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if BUILT.intersection(getattr(item, "fixturenames", ())):
            item.add_marker(pytest.mark.real)
        if "browser" in getattr(item, "fixturenames", ()):
            item.add_marker(pytest.mark.browser)
    _mark_unsampled(items)
    _mark_real_twins_as_repeated(items)
    # The slowest files go first, so that parallel workers finish at about the same time.
    items.sort(key=lambda item: not item.nodeid.startswith(SLOWEST))


def _mark_unsampled(items: list[pytest.Item]) -> None:
    """Of four cases of a `sampled` table, one stays quick, one is slow, and two are also repeated.

    With `all_slow`, no case stays quick. With `all_in_ci`, no case is repeated.
    """
    tables = defaultdict(list)
    for item in items:
        sampled = item.get_closest_marker("sampled")
        if sampled and not any(map(item.get_closest_marker, ("slow", "real", "browser"))):
            tables[item.nodeid.partition("[")[0]].append((item, sampled.kwargs))
    for table in tables.values():
        quick, in_ci = sample([_parameters(item) for item, _ in table])
        for index, (item, options) in enumerate(table):
            if index not in quick or options.get("all_slow"):
                item.add_marker(pytest.mark.slow)
            if index not in in_ci and not options.get("all_in_ci"):
                item.add_marker(pytest.mark.repeated)


def _parameters(item: pytest.Item) -> dict[str, object]:
    return item.callspec.params if hasattr(item, "callspec") else {}


def _mark_real_twins_as_repeated(items: list[pytest.Item]) -> None:
    """Of a file's tests that run on both API servers, leave only a sample on the real one without the mark."""
    seen = Counter[Path]()
    for item in items:
        if any(_parameters(item).get(fixture) == "real" for fixture in ON_BOTH_SERVERS):
            if seen[item.path] % CASES_PER_SAMPLE:
                item.add_marker(pytest.mark.repeated)
            seen[item.path] += 1


@pytest.fixture(scope="session")
def real_minor() -> str:
    """The version of the real control plane."""
    return os.environ.get("K8S") or build.DEFAULT_MINOR


@pytest.fixture(scope="session")
def envtest_assets(real_minor: str) -> Path:
    """The folder with the control plane's binaries."""
    assets = build.find(real_minor)
    if assets is not None:
        return assets
    reason = f"no control plane for Kubernetes {real_minor}: run `make envtest K8S={real_minor}` first"
    if os.environ.get("CI"):
        pytest.fail(reason)
    pytest.skip(reason)


@pytest.fixture(scope="session")
def control_plane(envtest_assets: Path) -> Iterator[ControlPlane]:
    """One control plane for the whole run; a test that kills or reconfigures servers starts its own."""
    with ControlPlane(envtest_assets) as started:
        yield started


@pytest.fixture(scope="session")
def built_in(real_minor: str) -> BuiltInGroups:
    if not BuiltInGroups.exist_in(real_minor):
        pytest.skip(f"Kubernetes {real_minor} has no built-in PodGroups")
    return BuiltInGroups(real_minor)


@pytest.fixture
def real_api(control_plane: ControlPlane) -> Iterator[ApiClient]:
    """The administrator's client of the shared control plane, which is emptied after the test."""
    client = control_plane.client()
    yield client
    client.wipe()


@pytest.fixture(autouse=True)
def _interpreter_as_before() -> Iterator[None]:
    """Commands and suites set up the interpreter for a process of their own. No later test may inherit that."""
    thresholds = gc.get_threshold()
    depth = sys.getrecursionlimit()
    levels = {logger: logger.level for logger in (logging.getLogger(), logging.getLogger("berth"))}
    yield
    gc.set_threshold(*thresholds)
    sys.setrecursionlimit(depth)
    for logger, level in levels.items():
        if logger.level != level:  # setLevel clears the caches of all loggers
            logger.setLevel(level)
