"""Draws stories of a cluster that stays full while jobs come and go. They are for the rules that need time."""

import random
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace
from testkit.stories.story import CPU, GPU, End, Features, Job, Node, PodFails, Queue, Rest, Step, Story, Wait

_ONE: Final = {GPU: 1, CPU: 1}
_POD_RUN_S: Final = 12  # each pod costs CPU time; a longer run would outlast the patience of a hold
_PAUSES: Final = ((), (), (Wait(1.0),), (Rest(),))


def a_stream_story(seed: int) -> Story:
    return _Author(seed).story()


class _Author:
    def __init__(self, seed: int) -> None:
        self._chance = chance = random.Random(f"stream of {seed}")
        plots = self._large_job, self._shares, self._line, self._large_job, self._line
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
        """Similar gangs wait in line. Some are deleted before their turn, and the running ones lose pods."""
        chance = self._chance
        yield Queue("team-a", {GPU: chance.choice((0, self._gpus))}, chance.choice(({}, {}, {GPU: self._gpus})))
        line = [f"j{number}" for number in range(8)]
        for name in line:
            size = self._nodes - chance.choice((0, 0, 0, 1))
            job = Job(name, "team-a", {GPU: self._per_node, CPU: 1}, size, restarts=chance.random() < 0.5)
            yield from (replace(job, replaces_after_s=chance.choice((0, 2))), Wait(2.0))
        yield Job("small", "team-a", _ONE, run_s=6)
        while len(line) > 2:
            if chance.random() < 0.5:
                yield from (PodFails(line[0]), Rest())
            for name in chance.sample(line[:2], chance.choice((1, 2, 2))):
                line.remove(name)
                yield from (End(name), *chance.choice(_PAUSES))
            yield Rest()


def _stream(name: str, team: str, size: int, run_s: int) -> Job:
    """A stream must outlast the time that the judge's rule needs."""
    return Job(name, team, _ONE, size, shape="plain", run_s=run_s, pod_run_s=_POD_RUN_S)
