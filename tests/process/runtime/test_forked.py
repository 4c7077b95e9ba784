"""Work in a forked child process."""

import os
import sys

import pytest

from berth.process.runtime.forked import ForkError, run_in_fork


def test_imports_and_changes_of_the_work_end_with_the_child() -> None:
    def work() -> bytes:
        sys.modules["imported_in_the_child"] = sys
        return b"x" * 1_000_000 + str(os.getpid()).encode()

    assert run_in_fork(work) != b"x" * 1_000_000 + str(os.getpid()).encode()
    assert "imported_in_the_child" not in sys.modules


def test_a_failure_raises_its_reason() -> None:
    def fail() -> bytes:
        raise ValueError("no chance")

    with pytest.raises(ForkError, match=r"^ValueError: no chance$"):
        run_in_fork(fail)


def test_a_child_that_dies_raises() -> None:
    with pytest.raises(ForkError, match="it ended with 7"):
        run_in_fork(lambda: os._exit(7))
