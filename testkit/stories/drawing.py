"""Draws the story of a seed. Clusters are small, so that teams meet and a story costs a fraction of a second."""

import random
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace
from testkit.stories.story import (
    CPU,
    CRITICAL,
    GPU,
    NO_QUEUE,
    Counts,
    EditGroups,
    EditPods,
    End,
    Features,
    Job,
    KillLeader,
    Node,
    NodeGoes,
    PodFails,
    Queue,
    Reload,
    Rest,
    Shape,
    Step,
    Story,
    Wait,
)

_TURNS: Final = 14  # each brings a job or a happening; longer stories only have longer lines of waiting jobs
_FULL_EVERY: Final = 8  # so many seeds have one story that opens with a full cluster; chance alone seldom fills it
_SHAPES: Final[tuple[Shape, ...]] = ("plain", "batch", "plain", "deployment", "spark", "ray", "master", "mpi")
_PAUSES: Final = ((), (Wait(0.1),), (Wait(1.0),), (Wait(3.0),), (Rest(),), (Rest(),))


def a_story(seed: int) -> Story:
    return _Author(seed).story()


class _Author:
    """Each story uses only some of the shapes and happenings. If all had all, none would have much of any."""

    def __init__(self, seed: int) -> None:
        self._chance = chance = random.Random(seed)
        self._features = self._some_features()
        offers = ({GPU: chance.choice((2, 4, 4)), CPU: chance.choice((6, 8, 16))} for _ in range(chance.randint(1, 3)))
        self._nodes = [Node(f"n{number}", offered) for number, offered in enumerate(offers)]
        self._teams = [f"team-{letter}" for letter in "abcd"[: chance.choice((2, 2, 3, 4))]]
        self._guaranteed = chance.choice(((GPU,), (GPU,), (GPU,), (GPU, CPU), (CPU,)))
        self._is_tree = self._features.quotas == "Volcano" and self._odds(0.5)
        self._shapes = chance.sample(_SHAPES, chance.choice((1, 1, 2, 3, 8)))
        self._priorities = chance.choice(((0,), (0, 0, 5, 9), (0, 0, 0, 5, CRITICAL)))
        self._odds_of_large = chance.choice((0.0, 0.1, 0.5))
        self._opens_full = seed % _FULL_EVERY == 0
        self._jobs: list[Job] = []

    def story(self) -> Story:
        chance = self._chance
        happenings = [self._end, self._fail, self._node, self._queues, self._edit, self._reload, self._kill]
        happenings = chance.sample(happenings, chance.choice((1, 2, 3, 7)))
        steps: list[Step] = [*self._nodes, *self._queues()]
        if self._opens_full:
            steps += self._full_opening(steps[-1])
        for turn in range(_TURNS):
            if self._jobs and self._odds(0.35):
                steps += chance.choice(happenings)()
            else:
                # The teams arrive one after the other, so the first ones borrow what the later ones ask back.
                arrived = self._teams[: 1 + turn * len(self._teams) * 3 // (2 * _TURNS)]
                steps.append(self._job(f"j{turn:02}", chance.choice((*arrived, arrived[-1]))))
            steps += chance.choice(_PAUSES)
        return Story(self._features, (*steps, Rest()))

    def _full_opening(self, owner: Queue) -> Iterator[Step]:
        """One team spreads small pods over all GPUs. Then another asks for its guarantee, up to a whole node."""
        gpus = [node.offered[GPU] for node in self._nodes]
        yield from (Job("small", self._teams[0], {GPU: 1, CPU: 1}, sum(gpus), shape="plain"), Rest())
        yield Job("large", owner.name, {GPU: min(max(gpus), owner.guarantee.get(GPU) or 1), CPU: 1})
        yield Rest()

    def _odds(self, odds: float) -> bool:
        return self._chance.random() < odds

    def _some_features(self) -> Features:
        is_volcano = self._odds(0.6)
        gangs = "volcano" if is_volcano and self._odds(0.7) else self._chance.choice(("built-in", "custom", "volcano"))
        return Features(
            quotas="Volcano" if is_volcano else "ElasticQuota",
            gangs=gangs,
            gangs_first=self._odds(0.5),
            groups_for_all=gangs == "volcano" and self._odds(0.6),
            guards_namespaces=is_volcano and self._odds(0.6),
            claims=self._odds(0.15),
            deadlines=self._odds(0.3),
            holds=self._odds(0.4),
            extender_ms=self._chance.choice((200, 1500)) if self._odds(0.15) else 0,
            plugin=self._odds(0.2),
            other_scheduler=self._odds(0.2),
        )

    def _job(self, name: str, team: str) -> Job:
        chance = self._chance
        asked = {GPU: chance.choice((0, 1, 1, 1, 1, 2)), CPU: chance.choice((1, 1, 1, 2))}
        size = chance.choice((1, 2, 2, 3, 4))
        job = Job(
            name,
            NO_QUEUE if self._odds(0.05) else team,
            {resource: amount for resource, amount in asked.items() if amount},
            size,
            priority=chance.choice(self._priorities),
            grace_s=chance.choice((0, 2, 5)),
            shape=chance.choice(self._shapes),
            spare=chance.choice((0, chance.randint(0, size), size)),
            run_s=chance.choice((0, 0, 0, 0, 6, 20)),
            has_budget=self._odds(0.1),
            is_preemptable=self._odds(0.9),
            is_picky=self._features.plugin and self._odds(0.3),
        )
        if self._features.other_scheduler and self._odds(0.25):
            job = Job(name, NO_QUEUE, {CPU: chance.choice((2, 4))}, size, shape="plain", scheduler="other")
        elif self._odds(0.03):
            job = replace(job, shape="plain", scheduler="second")
        elif team != self._teams[0] and self._odds(self._odds_of_large):  # it needs most of a node
            job = replace(job, asked={GPU: chance.choice((2, 3, 4)), CPU: 1}, size=1, shape="plain")
        elif job.shape == "plain":
            job = replace(job, size=size * chance.choice((1, 2)))
        self._jobs.append(job)
        return job

    # -- happenings -----------------------------------------------------------------------------------------------

    def _end(self) -> Iterator[Step]:
        yield End(self._jobs.pop(self._chance.randrange(len(self._jobs))).name)

    def _fail(self) -> Iterator[Step]:
        yield PodFails(self._chance.choice(self._jobs).name)

    def _node(self) -> Iterator[Step]:
        node = self._chance.choice(self._nodes)
        yield NodeGoes(node.name)
        if self._odds(0.7):
            yield from (*self._chance.choice(_PAUSES), node)

    def _edit(self) -> Iterator[Step]:
        job = self._chance.choice(self._jobs)
        forbidden = [team for team in self._teams if team != job.team and self._features.guards_namespaces]
        queue = self._chance.choice(("missing", *forbidden))
        edits = EditGroups(job.name, "delete"), EditGroups(job.name, "queue", queue), EditGroups(job.name, "inflate")
        # Without guards, the annotations may move a pod to any queue at the next change of leader.
        is_bound_to_queue = self._features.guards_namespaces or self._features.quotas != "Volcano"
        yield self._chance.choice((*edits, *[EditPods(job.name, queue)] * is_bound_to_queue))

    def _reload(self) -> Iterator[Step]:
        yield Reload()

    def _kill(self) -> Iterator[Step]:
        of = self._chance.choice(("any", "binding", "deletion", "deletion"))
        after = self._chance.randint(0, 8) if of == "any" else self._chance.randint(1, 2)
        yield KillLeader(after, of, self._chance.choice((0, 0, 3)))

    def _queues(self) -> Iterator[Queue]:
        """Yield the parents, and then the leaves. The guarantees fit the cluster."""
        total = {resource: sum(node.offered[resource] for node in self._nodes) for resource in self._guaranteed}
        if not self._is_tree:
            yield from self._siblings(self._teams, Queue("", total))
            return
        names = ["east", "west"][: 1 + len(self._teams) // 3]
        parents = [replace(each, reserved={}) for each in self._siblings(names, Queue("", total), odds_of_limit=0.6)]
        yield from parents
        for number, parent in enumerate(parents):
            yield from self._siblings(self._teams[number :: len(parents)], parent)

    def _siblings(self, names: list[str], parent: Queue, odds_of_limit: float = 0.3) -> Iterator[Queue]:
        """Divide the guarantee of *parent*, and sometimes leave a part over. No limit is above the parent's."""
        chance = self._chance
        guarantees = {name: dict.fromkeys(parent.guarantee, 0) for name in names}
        for resource, amount in parent.guarantee.items():
            given = max(0, amount - chance.choice((0, 0, 1, 2)))
            for name in (names * given)[:given] if self._odds(0.5) else chance.choices(names, k=given):
                guarantees[name][resource] += 1
        is_volcano = self._features.quotas == "Volcano"
        for name, guarantee in guarantees.items():
            limited = [resource for resource in guarantee if self._odds(odds_of_limit)]
            limit = {it: min(guarantee[it] + chance.choice((0, 0, 1, 3)), parent.limit.get(it, 99)) for it in limited}
            reserved: Counts = {it: each // 2 for it, each in guarantee.items() if is_volcano and self._odds(0.1)}
            if self._features.claims:  # the manual says that the cluster's devices from claims are not reserved
                reserved = {it: each for it, each in reserved.items() if it != GPU}
            yield Queue(name, guarantee, limit, chance.choice((1, 1, 3)) if is_volcano else 1, parent.name, reserved)
