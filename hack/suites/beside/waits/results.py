"""The figures of the plays, their problems, and the final table."""

import statistics
from collections.abc import Iterable, Sequence

import msgspec
from hack.suites.beside.casts import Cast
from testkit.live.pod_ledger import Life

GOAL_S = 2.0
LIMIT_S = 2.5 * GOAL_S  # a busy machine can add a second or two to any wait
_HEADINGS = ("scene", "cast", "rejected", "preempted", "pods", "median", "longest", "uncontested", "CPU", "took", "")


class Observation(msgspec.Struct, frozen=True):
    """What a scene has to say about its pods on Berth's side.

    Attributes:
        measured: the pods whose waits count.
        uncontested: those of them that no other scheduler's pod had a reason to delay.
        shortfall: why the play proves nothing, such as a backlog that did not arise. Empty if it went as intended.
        remark: a further figure.
    """

    measured: Sequence[Life]
    uncontested: Sequence[Life] = ()
    shortfall: str = ""
    remark: str = ""


class Wait(msgspec.Struct, frozen=True, order=True):
    """The time from a pod's creation to its binding. An open wait had not ended when the play did."""

    seconds: float
    is_open: bool = False

    def __str__(self) -> str:
        return f"{'>' if self.is_open else ''}{self.seconds:.1f} s"


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of one play. Rejected and preempted pods are those of all schedulers.

    Attributes:
        rejections: each names a pod that a kubelet has rejected, and its node.
        hidden_wait: how Berth's metrics missed pending pods, if they did.
        cpu_s: of the second scheduler.
        took_s: the whole play, with the start of its servers.
    """

    scene: str
    cast: Cast
    rejections: Sequence[str] = ()
    num_preempted: int = 0
    num_placeholders_left: int = 0
    waits: Sequence[Wait] = ()
    uncontested_waits: Sequence[Wait] = ()
    hidden_wait: str = ""
    shortfall: str = ""
    remark: str = ""
    cpu_s: float | None = None
    took_s: float = 0.0


def waits_of(lives: Iterable[Life], end_s: float) -> list[Wait]:
    """Return the wait of each pod, except for those that were deleted before their binding."""
    return [
        Wait((end_s if each.bound_s is None else each.bound_s) - each.created_s, each.is_pending)
        for each in lives
        if each.bound_s is not None or each.is_pending
    ]


def always_fitting(lives: Iterable[Life]) -> list[Life]:
    return [each for each in lives if not each.was_unschedulable]


def backlog_shortfall(own: Sequence[Life], foreign: Sequence[Life], min_pods: int) -> str:
    """Say what was missing, unless most *own* pods met *min_pods* pending *foreign* pods, and that backlog moved."""
    if not own:
        return "no backlog: it had ended before the first pod of Berth's side"
    sizes = [sum(_was_pending(each, pod.created_s) for each in foreign) for pod in own]
    if (size := statistics.median_low(sizes)) < min_pods:
        return f"no backlog: {size} foreign pods were pending, and the scene needs {min_pods}"
    first_s = min(each.created_s for each in own)
    if not any(each.bound_s is not None and each.bound_s > first_s for each in foreign):
        return "the backlog stood still: the other scheduler bound no pod"
    return ""


def _was_pending(life: Life, at_s: float) -> bool:
    end_s = life.left_s if life.bound_s is None else life.bound_s
    return life.created_s <= at_s and (end_s is None or at_s < end_s)


def problems_of(result: Result, *, is_overloaded: bool) -> list[str]:
    """Return the reasons for which a play fails the run. A reference fails only by proving nothing."""
    problems = [result.shortfall]
    if result.cast.is_berth:
        problems.append(result.hidden_wait)
        if result.num_placeholders_left:
            problems.append(f"{result.num_placeholders_left} placeholders were left")
        if result.rejections and not is_overloaded:
            problems.append(f"kubelets rejected {len(result.rejections)} pods, first {result.rejections[0]}")
        longest = max(result.uncontested_waits, default=Wait(0.0))
        if longest.seconds > LIMIT_S and not is_overloaded:
            problems.append(f"an uncontested pod waited {longest}, and the goal is {GOAL_S:g} s")
    return [each for each in problems if each]


def table(results: Iterable[Result], *, is_overloaded: bool) -> str:
    """Return a row for each play, and below the rows a line for each problem."""
    rows = [_HEADINGS]
    failures = []
    for result in results:
        problems = problems_of(result, is_overloaded=is_overloaded)
        rows.append((*_cells(result), " ".join(filter(None, ["FAILED" if problems else "", result.remark]))))
        failures += [f"FAILED {result.scene}, {result.cast.name}: {each}" for each in problems]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    aligns = ["<", "<", *">" * (len(_HEADINGS) - 3), "<"]
    lines = ["  ".join(map("{:{}{}}".format, row, aligns, widths, strict=True)).rstrip() for row in rows]
    return "\n".join([*lines, *failures])


def _cells(result: Result) -> list[str]:
    waits = sorted(result.waits)
    return [
        result.scene,
        result.cast.name,
        str(len(result.rejections)),
        str(result.num_preempted),
        str(len(waits)),
        str(waits[len(waits) // 2]) if waits else "-",
        str(max(waits, default="-")),
        str(max(result.uncontested_waits, default="-")),
        "-" if result.cpu_s is None else f"{result.cpu_s:.1f} s",
        f"{result.took_s:.0f} s",
    ]
