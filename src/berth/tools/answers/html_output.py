"""``-o html``: builds a self-contained page, with precomputed answers for the pods that a reader may open."""

from collections.abc import Iterable, Sequence
from itertools import islice, zip_longest
from typing import Final

from msgspec.structs import replace

from berth.api.meta import PodKey
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import LAST_DECISIONS, PastDecision
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.answers.page_answers import answer_in_copy
from berth.tools.explain.document import Explanation, Overview
from berth.tools.remedies.search import SearchOptions
from berth.tools.reports.simulated_times import UsersTimes
from berth.tools.reports.teams_text import main_device
from berth.tools.simulate.results import RunResult, Simulation
from berth.tools.ui.cluster_copy_data import last_bindings, state_of
from berth.tools.ui.documents import PageState, PodAnswer, SavedPage, SavedRun, WaitingCause, pod_answer, pod_use
from berth.tools.ui.page_files import page_html
from berth.tools.ui.simulation_summary import device_history, summarize

_MOST_PODS: Final = 500  # explained in advance; each makes the page slower to write and larger
_MOST_VERDICTS: Final = 100_000  # pods times nodes: each explanation names all nodes


def page_state(answers: CopyAnswers) -> PageState:
    """Return the page's overview of the cluster, with the same causes that ``berth explain -A`` gives."""
    world = answers.world
    found = CopyAnswers(world, answers.source, SearchOptions(time_s=0)).about_namespace("", lambda _: True)
    return state_of(world, answers.source, answers.now_s, answers.decisions or last_bindings(world), found)


def pod_html(found: Explanation, text: str) -> str:
    """Build the page of one pod from the *text* of its answer alone, so that sharing the page reveals no more."""
    return page_html(SavedPage((), opened=found.pod.partition("/")[2], summary=text))


def overview_html(answers: CopyAnswers, found: Overview) -> str:
    examples = [each.example for each in found.causes]
    state = page_state(answers)
    return page_html(SavedPage([_saved(answers, state, examples)], examples[0].pod if len(examples) == 1 else ""))


def simulation_html(simulation: Simulation, worlds: Sequence[SimulatedCluster], summary: str) -> str:
    source = f"a simulation; rules of {simulation.kubernetes}, seed {simulation.seed}"
    answers = (CopyAnswers(world, source, SearchOptions(suggests_flags=False)) for world in worlds)
    device = main_device(simulation.runs)
    runs = [_simulated(each, run, device) for each, run in zip(answers, simulation.runs, strict=True)]
    return page_html(SavedPage(runs, summary=summary, results=summarize(simulation)))


def _simulated(answers: CopyAnswers, run: RunResult, device: str) -> SavedRun:
    decisions = [PastDecision(each.at_s, "preempted", each.pod, each.node) for each in run.preempted]
    decisions += (PastDecision(each.at_s, "bound", each.pod, each.node) for each in run.bound)
    state = replace(page_state(answers), decisions=sorted(decisions, key=lambda each: each.at_s)[-LAST_DECISIONS:])
    saved = _saved(answers, replace(state, notes=()), ())  # the summary has the notes
    # The search comes last, because its trials may end the simulation's reservations.
    world = answers.world
    pods = {pod.key: pod for each in state.causes if (pod := world.pod(each.pods[0]))}
    examples = (each.example for each in answers.about_many(list(pods.values())).causes)
    searched = {each.pod: pod_answer(each, pod_use(world.cluster, pods[PodKey(each.pod)])) for each in examples}
    times = UsersTimes(world.source, world.scheduler.config)
    answered = times.of_document({**saved.answers, **searched}, dict[str, PodAnswer | None])
    causes = times.of_document(list(state.causes), list[WaitingCause])
    saved = replace(saved, state=replace(saved.state, causes=causes), answers=answered)
    devices = device_history(run, device)
    return replace(saved, name=run.config, before=run.before.nodes, timeline=run.timeline, devices=devices)


def _saved(answers: CopyAnswers, state: PageState, examples: Iterable[Explanation]) -> SavedRun:
    """Collect a page's explanations up to a limit: the *examples*, waiting pods, recently placed pods, the rest."""
    world = answers.world
    known = {each.pod: each for each in examples}
    waiting = (each.pods[: 1 if each.kind.startswith("group-") else None] for each in state.causes)  # a search each
    keys = [key for turn in zip_longest(*waiting) for key in turn if key]
    keys += (each.pod for each in reversed(state.decisions))
    keys += (each.info.key for each in world.cluster.placed_pods())
    most = len(known) + min(_MOST_PODS, _MOST_VERDICTS // max(1, len(state.rows)))
    present = islice(filter(world.pod, dict.fromkeys([*known, *keys])), most)
    gone = (each.pod for each in state.decisions if not world.pod(each.pod))  # cheap, so they are outside the limit

    def answer(key: str) -> PodAnswer | None:
        return answer_in_copy(world, key, lambda pod: known.get(key) or answers.explained(pod))

    found = {key: answer(key) for key in (*present, *gone)}
    replacements = [each.replacement for each in found.values() if each and each.replacement]
    return SavedRun(state, found | {key: answer(key) for key in replacements if not world.pod(key)})
