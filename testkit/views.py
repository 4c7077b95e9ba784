"""The views of one moment of a played cluster: the leader's, and those of copies with all rights or with few."""

from msgspec.structs import replace

from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.diagnosis import with_remedies
from berth.tools.explain.explanation import diagnose, explain
from berth.tools.explain.remedy import SearchSummary
from berth.tools.records.capture import capture
from berth.tools.records.dumps import dump_lines
from berth.tools.records.point_in_time import moment_of
from berth.tools.records.recording_files import compress
from berth.tools.remedies.search import SearchOptions
from berth.tools.sources.recorded import snapshot_of

_OF_A_TENANT = ("Pod", "Job")


def explain_with(dry_runs, pod, remedies=(), **options):
    """Explain a pod as the leader does, with given *remedies*."""
    return explanation_of(with_remedies(diagnose(dry_runs, pod, **options), tuple(remedies), SearchSummary()))


def lines_of_dump(world):
    state = capture(world.scheduler, world.effective.row.minor, world.now_s)
    return list(dump_lines(state, world.snapshot().objects))


def dump_of(world):
    return compress(b"".join(lines_of_dump(world)))


class Views:
    """*world* stands for the leader. A tenant reads only the pods and Jobs of its namespace."""

    def __init__(self, world):
        self._world = world
        self._snapshot = world.snapshot()
        self.copy = self._answers(self._snapshot)
        self.dump = self._answers(snapshot_of(moment_of(dump_of(world), "dump"), "dump"))
        self._tenants = {}

    def _answers(self, snapshot):
        return CopyAnswers(SimulatedCluster(snapshot, self._world.effective), "copy", SearchOptions(time_s=0))

    def tenant(self, namespace):
        if namespace not in self._tenants:
            readable = (each for each in self._snapshot.objects if each["kind"] in _OF_A_TENANT)
            objects = [each for each in readable if each["metadata"]["namespace"] == namespace]
            refused = {"nodes": (), "podgroups": (), "queues": ()}
            self._tenants[namespace] = self._answers(replace(self._snapshot, objects=objects, refused=refused))
        return self._tenants[namespace]

    def about(self, pod):
        """Return the explanation of each view."""
        copies = {"copy": self.copy, "dump": self.dump, "tenant": self.tenant(pod.metadata.namespace)}
        found = {name: answers.explained(answers.world.pod(pod.key)) for name, answers in copies.items()}
        return {"leader": explain(self._world.scheduler.dry_runs(), pod), **found}

    def first_pods(self):
        """Return one waiting pod of each job."""
        return list({pod.metadata.controller_uid or pod.uid: pod for pod in self._world.waiting()[::-1]}.values())
