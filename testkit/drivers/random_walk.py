"""Random changes of pods, nodes, volumes and devices, for a scheduler without PreBind."""

import itertools
import random
from typing import Any, Final

import msgspec
from msgspec.structs import replace
from testkit.drivers.scheduler_core import DrivenCluster
from testkit.generators.constrained_pods import (
    DEVICE_CLAIMS,
    NODES,
    TEAMS,
    VOLUME_CLAIMS,
    metadata,
    some_node,
    some_pod,
)

from berth.api.dra import ResourceClaim
from berth.api.pod import Pod
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.objects import Kind
from berth.core.scheduling.binding_cycle import AssumedPod

LONGEST_BACKOFF_S: Final = 11
FAILS: Final = 0.2  # of the bindings


class RandomWalk:
    """A scheduler under random cluster changes, drawn from a seed."""

    def __init__(self, seed: int, world: DrivenCluster) -> None:
        self.chance = random.Random(seed)
        self.world = world
        self.cluster = world.cluster
        self.objects: dict[tuple[str, str, str], Any] = {}
        self.bindings: list[AssumedPod] = []
        self.versions = itertools.count(1)
        for namespace, team in TEAMS.items():
            self.put(kinds.NAMESPACE, self.metadata(namespace, labels={"team": team}))
        self.put(kinds.STORAGE_CLASS, self.metadata("sc"), provisioner="x", volumeBindingMode="Immediate")
        self.put(kinds.DEVICE_CLASS, self.metadata("gpu"), spec={})

    # -- objects ----------------------------------------------------------------------------------------------------

    def put(self, kind: Kind[Any], meta: dict[str, Any], **fields: Any) -> None:
        """Create or replace an object."""
        new = msgspec.convert({"metadata": meta, **fields}, kind.type)
        key = (kind.name, meta["namespace"], meta["name"])
        self.objects[key] = new
        self.world.put(kind, new)

    def metadata(self, name: str, namespace: str = "", **more: Any) -> dict[str, Any]:
        return metadata(next(self.versions), name, namespace, **more)

    def remove(self, kind: Kind[Any], name: str, namespace: str = "") -> None:
        if (old := self.objects.pop((kind.name, namespace, name), None)) is not None:
            self.world.remove(kind, old)

    def put_claim(self, name: str) -> None:
        bound = self.chance.random() < 0.7
        marks = {"pv.kubernetes.io/bind-completed": "yes"} if bound else {}
        mode = "ReadWriteOncePod" if name == VOLUME_CLAIMS[0] else "ReadWriteOnce"
        spec = {"storageClassName": "sc", "accessModes": [mode], "resources": {"requests": {"storage": "1"}}}
        meta = self.metadata(name, "default", annotations=marks)
        self.put(kinds.PERSISTENT_VOLUME_CLAIM, meta, spec={**spec, "volumeName": f"v{name}" if bound else ""})

    def put_volume(self, name: str) -> None:
        zone = self.chance.choice("xy")
        expression = {"key": "zone", "operator": "In", "values": [zone]}
        terms = {"required": {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}}
        spec = {
            "storageClassName": "sc",
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "1"},
            "csi": {"driver": "driver", "volumeHandle": name},
            "claimRef": {"name": name, "namespace": "default", "uid": f"uid-of-default-{name}"},
            **({"nodeAffinity": terms} if self.chance.random() < 0.7 else {}),
        }
        labels = {"topology.kubernetes.io/zone": zone} if self.chance.random() < 0.3 else {}
        self.put(kinds.PERSISTENT_VOLUME, self.metadata(f"v{name}", labels=labels), spec=spec)

    def put_device_claim(self, name: str, allocation: Any = None, users: tuple[Any, ...] = ()) -> None:
        exactly = {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 1 + (name == DEVICE_CLAIMS[0])}
        spec = {"devices": {"requests": [{"name": "req", "exactly": exactly}]}}
        status = {"reservedFor": users, **({"allocation": allocation} if allocation else {})}
        self.put(kinds.RESOURCE_CLAIM, self.metadata(name, "default"), spec=spec, status=status)

    def put_slice(self, node: str) -> None:
        devices = [{"name": f"gpu-{number}"} for number in range(self.chance.randrange(3))]
        pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
        spec = {"driver": "driver", "pool": pool, "nodeName": node, "devices": devices}
        self.put(kinds.RESOURCE_SLICE, self.metadata(f"of-{node}"), spec=spec)

    def put_csi_node(self, node: str) -> None:
        driver = {"name": "driver", "nodeID": node, "allocatable": {"count": self.chance.choice((1, 2))}}
        self.put(kinds.CSI_NODE, self.metadata(node), spec={"drivers": [driver]})

    # -- what happens -------------------------------------------------------------------------------------------------

    def step(self) -> None:
        """Apply one random change."""
        chance = self.chance
        node = self.chance.choice(NODES)
        what = chance.randrange(16)
        if what < 5:
            self.world.add(self.new_pod())
        elif what < 8:
            self.change_a_pod()
        elif what < 11:
            self.world.set_node(some_node(chance, node))
        elif what == 11:
            self.remove_node(node)
        elif what == 12:
            chance.choice((self.put_claim, self.put_volume))(chance.choice(VOLUME_CLAIMS))
        elif what == 13:
            name = chance.choice(VOLUME_CLAIMS)
            self.remove(kinds.PERSISTENT_VOLUME_CLAIM, name, "default")
        elif what == 14:
            chance.choice((self.put_slice, self.put_csi_node))(node)
        elif ("ResourceClaim", "default", name := chance.choice(DEVICE_CLAIMS)) not in self.objects:
            self.put_device_claim(name)

    def new_pod(self) -> Pod:
        return some_pod(self.chance, next(self.versions))

    def change_a_pod(self) -> None:
        if not self.world.listed:
            return
        pod = self.world.listed[self.chance.choice(sorted(self.world.listed))]
        if self.chance.random() < 0.7:
            self.delete(pod)
        else:
            labels = {"app": self.chance.choice("ab")}
            self.world.update(replace(pod, metadata=replace(pod.metadata, labels=labels)))

    def delete(self, pod: Pod) -> None:
        """Delete a pod, and deallocate its devices."""
        self.world.delete(pod)
        for used in pod.spec.resource_claims:
            claim = self.objects.get(("ResourceClaim", "default", str(used.resource_claim_name)))
            if claim is not None and any(user.uid == pod.uid for user in claim.status.reserved_for):
                self.put_device_claim(claim.metadata.name)

    def remove_node(self, name: str) -> None:
        """Delete a node, and then its pods."""
        if name in self.world.nodes:
            self.world.remove_node(name)
            for pod in [pod for pod in self.world.listed.values() if pod.spec.node_name == name]:
                self.delete(pod)

    # -- the scheduler ------------------------------------------------------------------------------------------------

    def decide(self) -> None:
        while (instruction := self.world.next()) is not None:
            if isinstance(instruction, AssumedPod):
                self.bindings.append(instruction)

    def carry_out(self) -> None:
        """Finish all bindings."""
        while self.bindings:
            bind = self.bindings.pop(self.chance.randrange(len(self.bindings)))
            now = self.world.listed.get(bind.info.key)
            if now is None or now.uid != bind.info.uid or self.chance.random() < FAILS:
                self.world.fail(bind)
                continue
            self.write_claims(bind)
            self.world.bind(now, bind.node_name)
            self.world.succeed(bind)

    def write_claims(self, bind: AssumedPod) -> None:
        """Write claims as PreBind does. The watch events arrive before the responses."""
        for used in bind.info.pod.spec.resource_claims:
            claim = self.assumed_claim(str(used.resource_claim_name))
            me = {"resource": "pods", "name": bind.info.pod.metadata.name, "uid": bind.info.uid}
            users = (*map(msgspec.to_builtins, claim.status.reserved_for), me)
            self.put_device_claim(claim.metadata.name, msgspec.to_builtins(claim.status.allocation), users)
            self.claim_written(claim.metadata.uid)

    def claim_written(self, uid: str) -> None:
        self.cluster.device_claims.forget_allocation(uid)

    def assumed_claim(self, name: str) -> ResourceClaim:
        claims = self.cluster.device_claims
        claim = claims.get(name, "default")
        assert claim is not None
        return claims.pending_allocation(claim.metadata.uid) or claim

    def come_to_rest(self) -> None:
        for _ in range(4):
            self.decide()
            self.carry_out()
            self.world.tick(LONGEST_BACKOFF_S)
