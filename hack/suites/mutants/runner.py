"""A pytest plugin that collects the tests once, and tests each mutant in a forked process."""

import itertools
import multiprocessing
import multiprocessing.connection
import resource
import signal
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import StrEnum
from typing import Final

import pytest
from hack.suites.mutants.mutations import Mutants

_MEMORY_BYTES: Final = 6 << 30  # a mutant may fill a list in an endless loop
# A test hangs if it needs this multiple of its usual CPU time, plus some seconds for its imports and fixtures.
_HANG_FACTOR: Final = 5
_HANG_MARGIN_S: Final = 5.0


class Verdict(StrEnum):
    KILLED = "killed"
    SURVIVED = "survived"
    OUT_OF_TIME = "survived until the time limit"
    NOT_REACHED = "no test reaches it"


def _in_forks[Argument, Result](
    function: Callable[[Argument], Result], arguments: Iterable[Argument], workers: int
) -> Iterator[tuple[Argument, Result | None]]:
    """Call the function in a new process for each argument. The result is None if that process dies."""
    context = multiprocessing.get_context("fork")
    waiting = iter(arguments)
    running = {}
    while True:
        for argument in itertools.islice(waiting, workers - len(running)):
            reader, writer = context.Pipe(duplex=False)
            process = context.Process(target=lambda to, each: to.send(function(each)), args=(writer, argument))
            process.start()
            writer.close()
            running[reader] = (argument, process)
        if not running:
            return
        for reader in multiprocessing.connection.wait(running):
            argument, process = running.pop(reader)
            with reader:
                try:
                    result = reader.recv()
                except EOFError:
                    result = None
            process.kill()  # a failed test may have left threads behind
            process.join()
            yield argument, result


class Runner:
    """Runs all tests without a mutant, and then, for each chosen mutant, the tests that reach it, quickest first."""

    def __init__(
        self,
        mutants: Mutants,
        chosen: Sequence[int],
        report: Callable[[int, Verdict], None],
        *,
        workers: int,
        limit_s: float,
    ) -> None:
        self._mutants = mutants
        self._chosen = chosen
        self._report = report
        self._workers = workers
        self._limit_s = limit_s
        self._items: dict[str, pytest.Item] = {}
        self._cpu_s: dict[str, float] = {}
        self._tests_of: dict[int, list[str]] = defaultdict(list)
        self._has_failed = False

    def pytest_report_teststatus(self) -> tuple[str, str, str]:
        return "", "", ""  # the forks print no dots

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._has_failed |= report.failed

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Interrupted("some tests cannot be collected")
        self._items = {item.nodeid: item for item in session.items}
        self._record_coverage(session.items)
        for number, verdict in _in_forks(self._test_mutant, self._chosen, self._workers):
            self._report(number, verdict or Verdict.KILLED)  # the process dies if a test hangs
        return True

    def _record_coverage(self, items: Sequence[pytest.Item]) -> None:
        files = [[item.nodeid for item in file] for _, file in itertools.groupby(items, lambda item: item.path)]
        shares = [list(itertools.chain(*files[worker :: self._workers])) for worker in range(self._workers)]
        for _, passed in _in_forks(self._run_unmutated, shares, self._workers):
            if passed is None:
                pytest.exit("a test ended its process, although no mutant was active", returncode=1)
            for test, cpu_s, reached in passed:
                self._cpu_s[test] = cpu_s
                for number in reached:
                    self._tests_of[number].append(test)
        for test in self._items.keys() - self._cpu_s.keys():
            print(f"{test} fails without a mutant, and is left out", flush=True)

    def _run_unmutated(self, tests: Sequence[str]) -> list[tuple[str, float, set[int]]]:
        """Return each test that passes, with its CPU time and the mutants that it reaches."""
        passed = []
        for test, following in itertools.zip_longest(tests, tests[1:]):
            self._mutants.reached = set()
            start_s = time.process_time()
            if self._passes(test, following):
                passed.append((test, time.process_time() - start_s, self._mutants.reached))
        return passed

    def _test_mutant(self, number: int) -> Verdict:
        resource.setrlimit(resource.RLIMIT_DATA, (_MEMORY_BYTES, resource.getrlimit(resource.RLIMIT_DATA)[1]))
        tests = sorted(self._tests_of[number], key=self._cpu_s.__getitem__)
        for test, following in itertools.zip_longest(tests, tests[1:]):
            if time.process_time() > self._limit_s:
                return Verdict.OUT_OF_TIME
            signal.setitimer(signal.ITIMER_PROF, _HANG_FACTOR * self._cpu_s[test] + _HANG_MARGIN_S)
            self._mutants.active = number
            if not self._passes(test, following):
                # The test may have failed only because it ran in another order than usual.
                self._mutants.active = None
                if self._passes(test, following):
                    return Verdict.KILLED
        return Verdict.SURVIVED if tests else Verdict.NOT_REACHED

    def _passes(self, test: str, following: str | None) -> bool:
        """Run a test. The fixtures that the following test needs stay set up."""
        item = self._items[test]
        self._has_failed = False
        item.config.hook.pytest_runtest_protocol(item=item, nextitem=self._items.get(following))
        return not self._has_failed
