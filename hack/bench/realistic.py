"""A workload like a cluster in production: hundreds of applications, and objects of their real size.

Nodes have three sizes, twenty labels and a list of images. Pods have a sidecar, probes, variables and volumes. Half of
the applications have a rule about where they run.
"""

import json
import random
from typing import Any

from hack.bench.workload import Done, Workload, owned, owners_of

APPLICATIONS = 300
NAMESPACES = 20
POOLS = 8  # the last one is tainted
IMAGES_PER_NODE = 25
HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
POOL = "example.com/pool"

Json = dict[str, Any]


class Realistic(Workload):
    """Makes its objects by code, because one template cannot describe different applications."""

    def node_bodies(self) -> list[str]:
        return [json.dumps(node_of(index)) for index in range(self.nodes)]

    def pod_bodies(self) -> list[str]:
        applications = random.Random(0).choices(range(APPLICATIONS), k=self.pods)
        return [json.dumps(owned(pod_of(f"pod-{index}", each))) for index, each in enumerate(applications)]

    def initial_pod_bodies(self) -> list[str]:
        chance = random.Random(1)
        bodies = []
        for index in range(self.initial_pods):
            pod = pod_of(f"initial-{index}", index % APPLICATIONS)
            pod["spec"]["nodeName"] = f"node-{chance.randrange(self.nodes)}"
            bodies.append(json.dumps(pod))
        return bodies


def realistic(*, nodes: int, initial_pods: int, pods: int) -> Workload:
    namespaces = tuple(
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"team-{index}"}} for index in range(NAMESPACES)
    )
    owners = (owner for application in range(APPLICATIONS) for owner in owners_of(pod_of("", application)))
    return Realistic(
        name="realistic",
        nodes=nodes,
        initial_pods=initial_pods,
        pods=pods,
        node={},
        pod={},
        done=Done.BOUND,
        objects=(*namespaces, *owners) if pods else namespaces,
    )


def _image(application: int) -> str:
    return f"images.example.com/service-{application}"


def node_of(index: int) -> Json:
    name = f"node-{index}"
    cores = (8, 16, 32)[index // 3 % 3]
    room = {"cpu": str(cores), "memory": f"{4 * cores}Gi", "ephemeral-storage": "200Gi", "pods": "110"}
    labels = {HOST: name, ZONE: f"zone-{index % 3}", POOL: str(index % POOLS)}
    labels |= {f"example.com/trait-{number}": str(index % number) for number in range(2, 19)}
    images = [
        {"names": [f"{_image(each)}:v1", f"{_image(each)}@sha256:{each:064d}"], "sizeBytes": (30 + each) << 20}
        for each in random.Random(index).sample(range(APPLICATIONS), IMAGES_PER_NODE)
    ]
    states = {"Ready": "True", "MemoryPressure": "False", "DiskPressure": "False", "PIDPressure": "False"}
    conditions = [{"type": kind, "status": state, "reason": "Benchmark"} for kind, state in states.items()]
    is_reserved = index % POOLS == POOLS - 1
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": labels},
        "spec": {"taints": [{"key": "reserved", "effect": "NoSchedule"}] if is_reserved else []},
        "status": {"capacity": room, "allocatable": room, "conditions": conditions, "images": images},
    }


def pod_of(name: str, application: int, more_cpu_milli: int = 0) -> Json:
    chance = random.Random(application)
    cpu_milli = chance.choice((50, 100, 200, 500)) + more_cpu_milli
    memory_mib = chance.choice((128, 256, 512, 1024))
    containers = [
        _container("main", f"{_image(application)}:v1", 8000, cpu_milli, memory_mib),
        _container("sidecar", "images.example.com/sidecar:v1", 9000, 25, 64),
    ]
    metadata = {
        "name": name,
        "namespace": f"team-{application % NAMESPACES}",
        "labels": {"app": f"service-{application}", "pod-template-hash": f"{application:010d}", "tier": "backend"},
        "annotations": {"example.com/settings-digest": f"{application:064d}"},
    }
    volumes = [{"name": "settings", "configMap": {"name": "settings"}}, {"name": "tmp", "emptyDir": {}}]
    spec = {"containers": containers, "volumes": volumes, **_rule(application)}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def _container(name: str, image: str, port: int, cpu_milli: int, memory_mib: int) -> Json:
    probe = {"httpGet": {"path": "/ready", "port": port}}
    memory = {"memory": f"{memory_mib}Mi"}
    return {
        "name": name,
        "image": image,
        "ports": [{"containerPort": port}],
        "env": [{"name": f"OPTION_{number}", "value": f"{name}-{number}"} for number in range(12)],
        "resources": {"requests": {"cpu": f"{cpu_milli}m", **memory}, "limits": memory},
        "volumeMounts": [{"name": "settings", "mountPath": "/settings"}],
        "livenessProbe": probe,
        "readinessProbe": probe,
    }


def _rule(application: int) -> Json:
    """The fields of a pod's spec that restrict its nodes. Of twelve applications in a row, six have none."""
    own = {"labelSelector": {"matchLabels": {"app": f"service-{application}"}}}
    per_node = {"topologyKey": HOST, **own}
    must_spread = {"topologyKey": ZONE, "maxSkew": 50, "whenUnsatisfiable": "DoNotSchedule", **own}
    may_spread = [
        {"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", **own} for key in (ZONE, HOST)
    ]
    must_part = {"requiredDuringSchedulingIgnoredDuringExecution": [per_node]}
    may_part = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 50, "podAffinityTerm": per_node}]}
    rules: list[Json] = [
        {"topologySpreadConstraints": [must_spread]},
        {"topologySpreadConstraints": may_spread},
        {"affinity": {"podAntiAffinity": must_part}},
        {"affinity": {"podAntiAffinity": may_part}},
        {"nodeSelector": {POOL: str(application % (POOLS - 1))}},
        {"nodeSelector": {POOL: str(POOLS - 1)}, "tolerations": [{"key": "reserved", "operator": "Exists"}]},
    ]
    turn = application % (2 * len(rules))
    return rules[turn] if turn < len(rules) else {}
