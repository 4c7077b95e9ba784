"""Measures the CPU time of a scheduling decision as the number of bound pods grows. Needs no server.

    python -m hack.bench decisions --nodes 1000 --bound 1000 10000 100000

For each kind of pod, the nodes are filled evenly with pods that its rules select. Then some pods are scheduled. The
report has the lowest decile of the CPU time. It also has two ratios: to a plain pod in the same cluster, and to the
same kind in the emptiest cluster.
"""

import argparse
import statistics
import time
from collections.abc import Sequence
from dataclasses import dataclass

from testkit.builders.config import features_of, row_of
from testkit.builders.objects import a_cluster

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm, WeightedPodAffinityTerm
from berth.api.pod import Pod, TopologySpreadConstraint
from berth.api.selectors import LabelSelector
from berth.core.cluster.cache import Cluster
from berth.core.config.load import default_config
from berth.core.framework.handle import Handle
from berth.core.registry import IN_TREE
from berth.core.scheduling.pod_cycle import run_cycle
from berth.core.scheduling.profiles import Subscriptions, build_profiles
from berth.core.search.failure import Failure
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.testing.builders import a_node, a_pod

MINOR = "1.37"
ZONE = "topology.kubernetes.io/zone"
HOSTNAME = "kubernetes.io/hostname"
ZONES = 10
APPS = 50
CARRIERS = 10  # one in this many bound pods has affinity terms


@dataclass(frozen=True)
class Kind:
    """The pods to schedule, and the terms of some bound pods on the first half of the nodes."""

    app: int = 0
    spread: tuple[TopologySpreadConstraint, ...] = ()
    affinity: Affinity | None = None
    of_others: Affinity | None = None


def selecting(app: int) -> LabelSelector:
    return LabelSelector(match_labels={"app": f"app-{app}"})


def term(app: int, key: str) -> PodAffinityTerm:
    return PodAffinityTerm(label_selector=selecting(app), topology_key=key)


def required(*terms: PodAffinityTerm) -> PodAffinity:
    return PodAffinity(required_during_scheduling_ignored_during_execution=terms)


def preferred(*terms: PodAffinityTerm) -> PodAffinity:
    weighted = tuple(WeightedPodAffinityTerm(weight=10, pod_affinity_term=each) for each in terms)
    return PodAffinity(preferred_during_scheduling_ignored_during_execution=weighted)


def constraint(app: int, key: str, max_skew: int) -> TopologySpreadConstraint:
    return TopologySpreadConstraint(
        max_skew=max_skew, topology_key=key, when_unsatisfiable="DoNotSchedule", label_selector=selecting(app)
    )


NEAR_AND_APART = Affinity(pod_affinity=preferred(term(1, ZONE)), pod_anti_affinity=preferred(term(0, HOSTNAME)))
KINDS = {
    "plain": Kind(),
    "hard spread over zones": Kind(spread=(constraint(0, ZONE, 5),)),
    "hard spread over zones and nodes": Kind(spread=(constraint(0, ZONE, 5), constraint(0, HOSTNAME, 2))),
    "required affinity": Kind(affinity=Affinity(pod_affinity=required(term(1, ZONE)))),
    "required anti-affinity": Kind(
        app=APPS,
        affinity=Affinity(pod_anti_affinity=required(term(APPS, HOSTNAME))),
        of_others=Affinity(pod_anti_affinity=required(term(APPS, HOSTNAME))),
    ),
    "preferred both": Kind(affinity=NEAR_AND_APART, of_others=NEAR_AND_APART),
}


def filled(kind: Kind, nodes: int, bound: int) -> Cluster:
    """Build a cluster with *bound* pods, spread evenly over the nodes."""
    cluster = a_cluster(
        a_node(f"n{i}", cpu="1000", memory="4Ti", pods="1000", labels={HOSTNAME: f"n{i}", ZONE: f"z{i % ZONES}"})
        for i in range(nodes)
    )
    for i in range(bound):
        # Shift by one in each pass, so that every app reaches every node.
        app = (i + i // nodes) % APPS
        carries = i % CARRIERS == 0 and i % nodes < nodes // 2
        pod = a_pod(
            f"b{i}",
            on=f"n{i % nodes}",
            cpu="100m",
            memory="128Mi",
            labels={"app": f"app-{app}"},
            spec={"affinity": kind.of_others if carries else None},
        )
        cluster.add_pod(pod)
    return cluster


def waiting(kind: Kind, number: int) -> Pod:
    return a_pod(
        f"w{number}",
        cpu="100m",
        memory="128Mi",
        labels={"app": f"app-{kind.app}"},
        spec={"topology_spread_constraints": kind.spread, "affinity": kind.affinity},
    )


def algorithm_for(cluster: Cluster) -> NodeFinder:
    row = row_of(MINOR)
    features = features_of(row)
    handle = Handle(cluster=cluster, gates=features.gates, behaviours=features.behaviours)
    [profile] = build_profiles(default_config(row, features.gates), handle, IN_TREE).values()
    Subscriptions(cluster).update(profile.plugins.values())
    return NodeFinder(profile, cluster)


def measure(kind: Kind, nodes: int, bound: int, decisions: int) -> float:
    """The lowest decile of a decision's CPU time, in microseconds. Higher values include noise from other processes.

    Raises:
        RuntimeError: a pod could not be placed.
    """
    cluster = filled(kind, nodes, bound)
    algorithm = algorithm_for(cluster)
    spent = []
    for number in range(decisions):
        info = cluster.info(waiting(kind, number))
        start = time.process_time_ns()
        outcome = run_cycle(algorithm, cluster, info, 1)
        spent.append(time.process_time_ns() - start)
        match outcome:
            case Failure():
                raise RuntimeError(f"pod {info.key} was not placed: {outcome.status.message}")
    return statistics.quantiles(spent, n=10)[0] / 1000


def parser() -> argparse.ArgumentParser:
    options = argparse.ArgumentParser(
        prog="python -m hack.bench decisions", description="What a decision costs, in memory."
    )
    options.add_argument("--nodes", type=int, default=1000, help="%(default)s if absent")
    options.add_argument("--bound", type=int, nargs="+", default=[1000, 10000, 100000], help="%(default)s if absent")
    options.add_argument("--decisions", type=int, default=200, help="for each figure; %(default)s if absent")
    options.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS), help="all if absent")
    return options


def main(arguments: Sequence[str] | None = None) -> None:
    options = parser().parse_args(arguments)
    plain = {bound: measure(KINDS["plain"], options.nodes, bound, options.decisions) for bound in options.bound}
    print(f"{options.nodes} nodes, {options.decisions} decisions a figure: us of CPU, x plain, x fewest bound pods\n")
    print(f"{'':34}" + "".join(f"{bound:>26,}" for bound in options.bound))
    for name in options.kinds:
        fewest = 0.0
        cells = []
        for bound in options.bound:
            spent = plain[bound] if name == "plain" else measure(KINDS[name], options.nodes, bound, options.decisions)
            fewest = fewest or spent
            cells.append(f"{spent:>11.0f} {spent / plain[bound]:>6.2f} {spent / fewest:>7.2f}")
        print(f"{name:34}" + "".join(cells), flush=True)


if __name__ == "__main__":
    main()
