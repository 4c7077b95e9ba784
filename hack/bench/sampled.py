"""Runs ``berth`` with a sampling profiler.

SIGUSR1 starts the samples. SIGQUIT writes them to a file, and ends the process. The file has the seconds of CPU by
stack, as JSON. A stack is a line of ``FILE:FUNCTION``, innermost first.
"""

import gc
import json
import os
import signal
import time
from collections import defaultdict
from pathlib import Path
from types import CodeType, FrameType

from berth.cli.main import main as berth

PERIOD_S = 0.004  # of CPU time; the kernel's timer is rarely finer


def collect_garbage(*_: object) -> None:
    """Do nothing. The collector calls this at its end, so a sample from within the collector shows this name."""


def run(output: str) -> int:
    """Run the command in `sys.argv`. *output* is the file for the samples."""
    cpu_s: dict[tuple[CodeType, ...], float] = defaultdict(float)
    last_s = 0.0

    def start(*_: object) -> None:
        nonlocal last_s
        last_s = time.process_time()
        gc.callbacks.append(collect_garbage)
        signal.setitimer(signal.ITIMER_PROF, PERIOD_S, PERIOD_S)

    def sample(_: int, frame: FrameType | None) -> None:
        nonlocal last_s
        stack = []
        while frame is not None:
            stack.append(frame.f_code)
            frame = frame.f_back
        now_s = time.process_time()
        cpu_s[tuple(stack)] += now_s - last_s  # a long call of C code gets only one sample
        last_s = now_s

    def end(*_: object) -> None:
        signal.signal(signal.SIGPROF, signal.SIG_IGN)
        lines = {" ".join(f"{c.co_filename}:{c.co_qualname}" for c in stack): took_s for stack, took_s in cpu_s.items()}
        Path(output).write_text(json.dumps(lines), encoding="utf-8")
        os._exit(0)

    signal.signal(signal.SIGUSR1, start)
    signal.signal(signal.SIGPROF, sample)
    signal.signal(signal.SIGQUIT, end)
    return berth()
