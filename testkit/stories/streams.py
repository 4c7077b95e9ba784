"""Draws stories of a cluster that stays full while jobs come and go. They are for the rules that need time."""

import random
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace
from testkit.stories.story import CPU, GPU, End, Features, Job, Node, PodFails, Queue, Rest, Step, Story, Wait

_ONE: Final = {GPU: 1, CPU: 1}
_POD_RUN_S: Final = 12  # each pod costs CPU time; a longer run would outlast the patience of a hold
_PAUSES: Final = ((), (), (), (Wait(1.0),), (Rest(),))


def a_stream_story(seed: int) -> Story:
    return _Author(seed).story()


class _Author:
    def __init__(self, seed: int) -> None:
        self._chance = chance = random.Random(f"stream of {seed}")
        plots = self._large_job, self._shares, self._line, self._large_job, self._line, self._owners
        self._plot = plots[seed % len(plots)]
        is_volcano = self._plot == self._shares or chance.random() < 0.6
        has_claims = chance.random() < 0.25
        self._features = Features(
            quotas="Volcano" if is_volcano else "ElasticQuota",
            gangs="volcano" if is_volcano else chance.choice(("built-in", "custom", "volcano")),
            guards_namespaces=is_volcano,
            forgets_use=chance.random() < 0.2,
            claims=has_claims,
            templates=has_claims,
            holds=self._plot != self._line or chance.random() < 0.5,
            packs_devices=chance.random() < 0.7,
        )
        self._nodes, self._per_node = chance.choice(((2, 4), (4, 2), (5, 2)))
        self._gpus = self._nodes * self._per_node

    def story(self) -> Story:
        nodes = (Node(f"n{number}", {GPU: self._per_node, CPU: 16}) for number in range(self._nodes))
        return Story(self._features, (*nodes, *self._plot(), Rest()))

    def _large_job(self) -> Iterator[Step]:
        """A large job comes amid a stream. That may be at a limit, in another queue, or beside a borrower."""
        chance = self._chance
        setting = chance.choice(("alone", "alone", "limit", "borrower", "other queue"))
        own = self._gpus - (0 if setting == "alone" else self._per_node)
        guarantee = chance.choice((0, own)) if setting in ("alone", "limit") else own
        yield Queue("team-a", {GPU: guarantee}, {GPU: own} if setting == "limit" else {})
        yield Queue("team-b", {GPU: 0})
        if setting == "borrower":
            yield from (Job("long", "team-b", _ONE, self._per_node + 1, shape="plain"), Wait(1.0))
        size = own - 1 if setting == "borrower" else self._gpus + 1
        yield _stream("small", "team-b" if setting == "other queue" else "team-a", size, 100)
        yield Wait(chance.choice((2.0, 7.0)))
        gpus = chance.choice((1, self._per_node, self._per_node))
        size = max(1, own // gpus - chance.choice((0, 0, 1)))
        yield Job("large", "team-a", {GPU: gpus, CPU: 1}, size, shape=chance.choice(("batch", "deployment", "mpi")))

    def _shares(self) -> Iterator[Step]:
        """Each team could use the whole cluster. Its weight is its own, or that of its parent."""
        chance = self._chance
        weights = chance.choice(((1, 4), (5, 1), (1, 1), (1, 4, 1)))
        tree = chance.choice(("flat", "one parent", "own parents"))
        teams = [f"team-{letter}" for letter in "abc"[: len(weights)]]
        if tree == "one parent":
            yield Queue("all", {GPU: self._gpus})
        for team, weight in zip(teams, weights, strict=True):
            queue = Queue(team, {GPU: chance.choice((0, 0, 1))}, weight=weight)
            if tree == "own parents":
                yield from (replace(queue, name=f"above-{team}"), replace(queue, weight=1, parent=f"above-{team}"))
            else:
                yield replace(queue, parent="all" if tree == "one parent" else "")
        for team in teams:
            yield from (_stream(f"of-{team}", team, self._gpus + 1, 55), *chance.choice(((), (Wait(1.0),))))

    def _line(self) -> Iterator[Step]:
        """Equal jobs wait in line. Some are deleted before their turn, and the running ones lose pods."""
        chance = self._chance
        yield Queue("team-a", {GPU: chance.choice((0, self._gpus))}, chance.choice(({}, {}, {GPU: self._gpus})))
        line = [f"j{number}" for number in range(9)]
        whole_node = {GPU: self._per_node, CPU: 1}
        size = chance.choice((1, 2, self._nodes))
        if size < self._nodes:
            yield from (Job("lasting", "team-a", whole_node, self._nodes - size, shape="service"), Wait(1.0))
        for name in line:
            job = Job(name, "team-a", whole_node, size, restarts=chance.random() < 0.5)
            yield from (replace(job, replaces_after_s=chance.choice((0, 2, 2))), Wait(2.0))
        while len(line) > 2:
            if chance.random() < 0.5:
                small = Job(f"small{len(line)}", "team-a", _ONE)
                yield from (small, PodFails(line[0]), Rest(), End(small.name), Rest())
            for name in chance.choice((line[:1], line[1:2], line[:2], line[:2], line[1::-1])):
                line.remove(name)
                yield from (End(name), *chance.choice(_PAUSES))
            yield Rest()

    def _owners(self) -> Iterator[Step]:
        """One team borrows all. Another asks for its guarantee again and again, while small pods come and go."""
        chance = self._chance
        yield from (Queue("team-a", {GPU: chance.choice((0, 2))}), Queue("team-b", {GPU: self._gpus - 2}))
        yield Job("long", "team-a", _ONE, self._gpus - 1, grace_s=2, shape=chance.choice(("service", "batch", "spark")))
        yield from (_stream("small", "team-a", 2, 80), Wait(3.0))
        for name in ("first", "second"):
            asked = {GPU: chance.choice((1, 2)), CPU: 1}
            yield Job(name, "team-b", asked, chance.choice((2, 3)), shape=chance.choice(("plain", "batch", "mpi")))
            yield from (Wait(40.0), End(name), Wait(3.0))


def _stream(name: str, team: str, size: int, run_s: int) -> Job:
    """A stream must outlast the time that the judge's rule needs."""
    return Job(name, team, _ONE, size, shape="plain", run_s=run_s, pod_run_s=_POD_RUN_S)
