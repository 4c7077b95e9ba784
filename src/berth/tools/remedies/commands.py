"""Generates the kubectl commands that apply a remedy.

Patches contain only the changed fields, because a snapshot may lack the others. All strings from the cluster are quoted
for the shell.
"""

import shlex
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from typing import Any, Final

from berth.api.job_operators import CUSTOM_KINDS, OPERATORS
from berth.api.json_objects import JsonObject, items, replaced, section, without
from berth.api.temporary_taints import REBOOT_KEY
from berth.api.tolerations import CORDON
from berth.api.topology import READ_ANNOTATIONS
from berth.simulated.controllers.state import controller_of, full_kind
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.tools.remedies.changes import Change, changed_pod, deleted_pods
from berth.tools.remedies.edits import as_new_claim, as_written, has_had_volume
from berth.tools.remedies.node_roles import fault_text
from berth.tools.remedies.shell_text import inert_json
from berth.tools.remedies.templates import Lookup, Pair, changed_custom, changed_workload, controllers_above

_CLAIM: Final = "PersistentVolumeClaim"
_CLAIM_TEMPLATES: Final = "volumeClaimTemplates"
_JOB_LABELS: Final = ("controller-uid", "batch.kubernetes.io/controller-uid")
_IMMUTABLE: Final = {"Job", *(name for name, kind in CUSTOM_KINDS.items() if kind.is_template_immutable)}
_REPLACING_PODS: Final = {"StatefulSet", *(name for name, kind in CUSTOM_KINDS.items() if kind.replaces_deleted_pods)}
_COPIED_ONCE: Final = [[kind.part, name] for name, kind in CUSTOM_KINDS.items() if kind.copies_template_once]
_DRIVER_LABELS: Final = [each.driver_label for each in OPERATORS if each.driver_label]
REPLACE: Final = "kubectl replace --force -f -  # this deletes and recreates the object, so save its manifest first"
REPLACE_WITHOUT_PODS: Final = "kubectl replace --force --cascade=orphan -f -  # its pods keep running"
_FIX_NODE_NOTE: Final = (
    "# fix the cause on the machine, and its taint goes; the next lines are for test clusters without kubelets"
)
_FIX_PLUGIN_NOTE: Final = (
    "# read the log of the device plugin among these pods; the next line is for test clusters without kubelets"
)
_TEST_ONLY_NOTES: Final = {
    "Node": "# add a real node with these properties; the next lines are for test clusters without kubelets",
    "PersistentVolume": "# a hostPath is for tests only; give the volume real storage, or install a provisioner",
}
_IMITATION_NOTES: Final = frozenset((_FIX_NODE_NOTE, _FIX_PLUGIN_NOTE, *_TEST_ONLY_NOTES.values()))


def imitates_hardware(commands: Sequence[str]) -> bool:
    return not _IMITATION_NOTES.isdisjoint(commands)


def commands_for(
    members: Sequence[JsonObject],
    changes: Sequence[Change],
    get: Lookup,
    replicas: Sequence[JsonObject] = (),
    owners: Container[str] = (),
) -> list[str]:
    """Return the shell commands that apply a remedy's *changes*: first to the cluster, then to the pending pods.

    *members* are the pod and the other pending pods of its group. *replicas* are further pending pods of the same
    workload. Without either, the commands change only the cluster. *get* looks up an object by kind, namespace and
    name.

    *owners* has the UIDs of objects that own others. Recreating a bare pod among them would garbage-collect its
    dependents, so the result has a comment that asks the user to resubmit the job instead.
    """
    created = [obj for change in changes for obj in change.created]
    lines = [text for kind, text in _TEST_ONLY_NOTES.items() if any(each["kind"] == kind for each in created)]
    lines += map(_creation, created)
    edited: dict[str, Pair] = {}
    for obj, edit in (each for change in changes for each in change.edits):
        stored = get(obj["kind"], *key_in_store(obj))
        if not stored or stored["apiVersion"] != obj["apiVersion"]:  # a custom kind may have a built-in namesake
            stored = next((other for other in created if _named(other) == _named(obj)), obj)
        old, new = edited.get(_named(obj), (stored, stored))
        edited[_named(obj)] = old, edit(new)
    immutable = []
    for old, new in edited.values():
        if old["kind"] == "Node":
            lines += _of_node(old, new)
        elif old["kind"] == "Pod":
            lines.append(f"kubectl patch {_named(old)} --subresource resize {_patch(old, new)}")
        elif old["kind"] in ("PersistentVolume", "ElasticQuota", "Queue", "HyperNode") or _widens_group(old, new):
            lines.append(patch_command(old, new))
        elif old["kind"] != "ResourceClaim" or not controller_of(old):
            immutable.append((old, new))
    of_pods = _PodCommands(members, changes, get, immutable)
    shared = changed_workload(members[0], changes, get) if replicas else None
    for pod in (*members, *replicas):
        of_pods.add(pod, shared or changed_workload(pod, changes, get), owners)
    return [*lines, *of_pods.lines()]


def _creation(obj: JsonObject) -> str:
    return f"printf %s {shlex.quote(inert_json(obj))} | kubectl create -f -"


def _widens_group(old: JsonObject, new: JsonObject) -> bool:
    """Return True if the edit from *old* to *new* can be patched into a PodGroup or Workload, without recreating it.

    That holds for third-party APIs, and for built-in objects whose spec is unchanged. The remedy that relaxes a gang's
    required topology makes such edits.
    """
    is_group = old["kind"] in ("PodGroup", "Workload")
    return is_group and (old["spec"] == new["spec"] or not old["apiVersion"].startswith("scheduling.k8s.io/"))


def patch_command(old: JsonObject, new: JsonObject) -> str:
    return f"kubectl patch {_named(old)} {_patch(old, new)}"


def restart_command(workload: JsonObject) -> str:
    return f"kubectl rollout restart {_named(workload)}"


def deletion_command(objects: Sequence[JsonObject]) -> str:
    """Return a deletion that does not wait: a StatefulSet uses the same names again, and kubectl may wait for those."""
    return f"kubectl delete {_named(*objects)} --ignore-not-found --wait=false"


def wait_command(pods: Sequence[JsonObject]) -> str:
    return f"kubectl wait {_named(*pods)} --for=condition=PodScheduled --timeout=15m"


def _of_node(old: JsonObject, new: JsonObject) -> Iterator[str]:
    name = old["metadata"]["name"]
    spec = section(new, "spec")
    if fault_text(old) and not fault_text(new):
        yield f"kubectl describe node {_operands(name)}"
        if any(each["key"] == REBOOT_KEY for each in items(section(old, "spec"), "taints")):
            return  # Karpenter removes the taint when the node is back
        yield _FIX_NODE_NOTE
    if patch := list(_differences("/status", section(old, "status"), section(new, "status"))):
        yield f"kubectl get pods --all-namespaces --field-selector {shlex.quote(f'spec.nodeName={name}')}"
        yield _FIX_PLUGIN_NOTE
        yield f"kubectl patch {_named(old)} --subresource status --type json -p {shlex.quote(inert_json(patch))}"
    if section(old, "spec").get("unschedulable") and not spec.get("unschedulable"):
        yield f"kubectl uncordon {_operands(name)}"
    for taint in items(section(old, "spec"), "taints"):
        if taint not in items(spec, "taints") and taint["key"] != CORDON.key:
            yield "kubectl taint node " + _operands(name, f"{taint['key']}:{taint['effect']}-")
    before = section(old["metadata"], "labels")
    after = section(new["metadata"], "labels")
    for key in before | after:
        if before.get(key) != after.get(key):
            label = f"{key}={after[key]}" if key in after else f"{key}-"
            yield f"kubectl label --overwrite node {_operands(name, label)}"


def _operands(*words: str) -> str:
    """Quote *words* for the shell, after ``--`` if one of them looks like a flag."""
    return "-- " * any(each.startswith("-") for each in words) + shlex.join(words)


class _PodCommands:
    """Collects the kubectl commands that apply a remedy to the pending pods.

    If a pod's workload is known, the commands usually change its template. Otherwise the pod is patched, or recreated
    if the API forbids the patch. *members* are the pod and the other pending pods of its group. *to_recreate* lists
    other objects to recreate, each before and after its change.
    """

    def __init__(
        self, members: Sequence[JsonObject], changes: Sequence[Change], get: Lookup, to_recreate: Sequence[Pair]
    ) -> None:
        self._members = members
        self._changes = changes
        self._get = get
        self._to_recreate = list(to_recreate)
        self._lines = list[str]()
        self._deleted = list[JsonObject]()
        self._renews = any(each.renews for each in changes)
        has_new_template = any(old["kind"] == "ResourceClaimTemplate" for old, _ in to_recreate)
        self._restarts = self._give_up_claims() or self._renews or has_new_template

    def _give_up_claims(self) -> bool:
        """Add commands that discard data: each PVC that the remedy edits is replaced by an empty one, if it was bound.

        Returns True if the pod must be recreated too: a StatefulSet creates the PVCs along with a new pod.
        """
        given_up = [old for old, _ in self._to_recreate if old["kind"] == _CLAIM and has_had_volume(old)]
        if not given_up:
            return False
        self._to_recreate = [each for each in self._to_recreate if each[0] not in given_up]
        self._lines.append(f"kubectl delete {_named(*given_up)}  # the pod starts without the data of its volume")
        if self._members and (controller_of(self._members[0]) or {}).get("kind") == "StatefulSet":
            return True
        self._lines += (_creation(as_new_claim(each)) for each in given_up)  # nobody else creates them again
        return False

    def add(self, old: JsonObject, workload: Pair | None, owners: Container[str]) -> None:
        """Add the commands that apply the remedy to the pending pod *old*.

        *workload* is the pod's workload before and after the changes, or None if that is unknown. *owners* has the UIDs
        of objects that own others. A bare pod among them is not recreated, because its dependents would be deleted with
        it.
        """
        new = changed_pod(old, self._changes)
        owner = controller_of(old)
        before, after = workload or ({}, {})
        is_same_template = before == after
        if not before and (of_operator := _of_custom_owner(old, new, self._changes, self._get)):
            self._lines += of_operator[0]
            self._deleted += of_operator[1]
        elif before and before["spec"].get(_CLAIM_TEMPLATES) != after["spec"].get(_CLAIM_TEMPLATES):
            self._replace_with_claims(old, (before, after))
        elif self._can_patch_pod(old, new, before, is_same_template):
            self._lines += [patch_command(old, new)] if old != new else []
            self._lines += [] if is_same_template else _of_cron_job(before, after)
        elif owner is None and _owns_objects(old, owners):
            self._lines.append(_submission(old, as_written(new)))
        elif owner is None:
            self._to_recreate.append((old, as_written(new)))
        elif self._is_template_correct(old, new, before, is_same_template) and owner["kind"] != "Job":
            self._deleted.append(old)  # not for a Job, which counts a deleted pod as failed
        elif not before:
            self._lines.append(_described(controllers_above(old, self._get)[-1], old, new))
        else:
            self._change_template(old, before, after)

    def _can_patch_pod(self, old: JsonObject, new: JsonObject, workload: JsonObject, is_same_template: bool) -> bool:
        """Return True if the remedy should patch the pod from *old* to *new* in place, instead of replacing it.

        The API server must allow the patch, and no other change may require a new pod. Also, the template of the pod's
        *workload* must need no change (*is_same_template*), unless the workload is a Job that has started. Changing
        that template would mean recreating the Job, and repeating its work.
        """
        if self._restarts or not _is_allowed_update(old, new):
            return False
        return is_same_template or _is_started_job(workload)

    def _is_template_correct(
        self, old: JsonObject, new: JsonObject, workload: JsonObject, is_same_template: bool
    ) -> bool:
        """Return True if the controller would replace the pod *old* with *new* without an edit of its template.

        Deleting the pod is then enough. *is_same_template* says that the remedy leaves the template of the pod's
        *workload* unchanged.
        """
        needs_no_edit = old == new or (self._renews and bool(workload))
        return needs_no_edit and is_same_template

    def _replace_with_claims(self, pod: JsonObject, stateful_set: Pair) -> None:
        self._lines.append(_replacement([stateful_set], REPLACE_WITHOUT_PODS))
        self._deleted += [*(each for each, _ in self._to_recreate if each["kind"] == _CLAIM), pod]
        self._to_recreate = [each for each in self._to_recreate if each[0]["kind"] != _CLAIM]

    def _change_template(self, pod: JsonObject, before: JsonObject, after: JsonObject) -> None:
        if before["kind"] == "Job":
            self._to_recreate.append((before, without_job_uid(after)))
            self._lines += _of_cron_job(before, after)
            return
        self._lines.append(patch_command(before, after))
        is_deployment = before["kind"] == "Deployment"
        self._deleted += _stuck_replica_set(pod, self._members, self._get) if is_deployment else [pod]

    def lines(self) -> list[str]:
        """Return the commands in order: those that recreate objects, then the patches, and then the deletions."""
        ended = deleted_pods(self._changes)
        claims = [each for each in self._deleted if each["kind"] == _CLAIM]
        of_jobs = [each for each in ended if full_kind(controller_of(each) or {}) == "Job"]
        others = [each for each in (*self._deleted, *ended) if each["kind"] != _CLAIM and each not in of_jobs]
        lines = [*self._lines, *(_restart_of_jobs(of_jobs) if of_jobs else ())]
        if claims:
            lines.append(f"kubectl delete {_named(*claims)}  # no volume is bound, so no data is lost")
        if others:
            lines.append(deletion_command(others))
        return [*([_replacement(self._to_recreate, REPLACE)] if self._to_recreate else []), *dict.fromkeys(lines)]


def owner_uids(objects: Iterable[JsonObject]) -> set[str]:
    """Return the UIDs in the `ownerReferences` of the *objects*."""
    return {owner["uid"] for obj in objects for owner in items(obj["metadata"], "ownerReferences") if "uid" in owner}


def _owns_objects(pod: JsonObject, owners: Container[str]) -> bool:
    """Return True if deleting the pod would garbage-collect other objects. *owners* has the UIDs of known owners.

    A Spark driver always counts: it owns a ConfigMap and a Service, which the snapshot may lack.
    """
    labels = section(pod["metadata"], "labels")
    return pod["metadata"].get("uid") in owners or any(labels.get(key) == value for key, value in _DRIVER_LABELS)


def _submission(old: JsonObject, new: JsonObject) -> str:
    change = f", so that its pod has this patch: {_operations(old, new)}" if old["spec"] != new["spec"] else ""
    pod = inert_json(f"pod {old['metadata']['name']}")
    return f"# {pod} owns objects that would be deleted with it: end its job, and submit that again{change}"


def _described(owner: JsonObject, old: JsonObject, new: JsonObject) -> str:
    maker = inert_json(f"{owner['kind']} {owner['name']}")
    patch = f"# change {maker} so that it makes its pods with this patch: {_operations(old, new)}"
    return patch if old != new else f"# create {maker} again"


def _of_custom_owner(
    old: JsonObject, new: JsonObject, changes: Sequence[Change], get: Lookup
) -> tuple[list[str], list[JsonObject]] | None:
    """Return the commands that change a pod through the custom resource that owns it, and the pods to delete next.

    *old* and *new* are the pod before and after the *changes*. If the custom resource's pod template cannot be found or
    patched, the result is a shell comment that tells the user what to change. Returns None if the pod's topmost owner
    is not a custom resource, or if the spec differs at most in its scheduling gates.
    """
    chain = controllers_above(old, get)
    is_same = without(old["spec"], "schedulingGates") == without(new["spec"], "schedulingGates")
    if is_same:  # a scheduling gate is removed from the pod, not from its template
        return None
    has_custom_owner = chain and "." in full_kind(chain[-1])
    if not has_custom_owner:
        return None
    lines = []
    is_copied_once = [each["kind"] for each in chain] in _COPIED_ONCE
    for each in reversed(chain if is_copied_once else chain[-1:]):
        owner = get(full_kind(each), old["metadata"]["namespace"], each["name"])
        if not owner or not (found := changed_custom(owner, old, changes)):
            return [_described(chain[-1], old, new)], []
        patch = inert_json(list(_differences(found[0], *found[1])))
        if _IMMUTABLE.intersection(reference["kind"] for reference in chain):
            return [f"{_described(each, old, old)} with this patch: {patch}"], []
        name = _named({**owner, "kind": full_kind(owner)})
        lines.append(f"kubectl patch {name} --type json -p {shlex.quote(patch)}  # may restart running pods")
    if chain[0]["kind"] in _REPLACING_PODS:  # others may count a deleted pod as failed
        return lines, [old]
    return [*lines, f"{_described(chain[-1], old, old)} if it does not replace its waiting pods"], []


def _restart_of_jobs(pods: Sequence[JsonObject]) -> list[str]:
    """Return commands that suspend and resume the pods' Jobs. Deleting a pod would count against `backoffLimit`."""
    owners = ((controller_of(each) or {})["name"] for each in pods)
    jobs = _named(*({"kind": "Job", "metadata": {**pods[0]["metadata"], "name": name}} for name in owners))
    patches = (inert_json({"spec": {"suspend": each}}) for each in (True, False))
    suspend, resume = (f"kubectl patch {jobs} -p '{patch}'" for patch in patches)
    return [suspend, f"kubectl wait {jobs} --for=condition=Suspended --timeout=10m", resume]


def _is_allowed_update(old: JsonObject, new: JsonObject) -> bool:
    """Return True if the API server allows this update of a pod: it only removes gates or adds tolerations."""
    mutable = "tolerations", "schedulingGates"
    keeps_tolerations = all(each in items(new["spec"], "tolerations") for each in items(old["spec"], "tolerations"))
    return keeps_tolerations and without(old["spec"], *mutable) == without(new["spec"], *mutable)


def _is_started_job(workload: JsonObject) -> bool:
    """Return True for a Job with ready or succeeded pods. Recreating such a Job would repeat its work."""
    return workload["kind"] == "Job" and any(map(section(workload, "status").get, ("ready", "succeeded")))


def _of_cron_job(old: JsonObject, new: JsonObject) -> list[str]:
    """Return the command that makes a Job's change in its CronJob too, so that later Jobs get it."""
    owner = controller_of(old)
    patch = list(_differences("/spec/jobTemplate/spec", old["spec"], new["spec"]))
    if not owner or not patch:
        return []
    cron_job = {"kind": owner["kind"], "metadata": {**old["metadata"], "name": owner["name"]}}
    return [f"kubectl patch {_named(cron_job)} --type json -p {shlex.quote(inert_json(patch))}"]


def _stuck_replica_set(pod: JsonObject, members: Sequence[JsonObject], get: Lookup) -> list[JsonObject]:
    """Return the ReplicaSet of *pod*, in a list, if it must be deleted so that a gang's Deployment can roll out.

    A rolling update replaces a few pods and waits for them, but a gang starts only when all are replaced. *members* are
    the gang's pending pods. The list is empty for a single pod, or if the ReplicaSet has pods other than these.
    """
    owner = controller_of(pod) or {}
    found = get("ReplicaSet", pod["metadata"]["namespace"], owner["name"])
    waiting = sum(controller_of(each) == owner for each in members)
    if not found:
        return []
    has_only_pending_members = len(members) > 1 and waiting >= found["spec"].get("replicas", 1)
    return [found] if has_only_pending_members else []


def without_job_uid(job: JsonObject) -> JsonObject:
    """Return a Job without its generated selector and UID labels, so that the Job can be created again.

    The API server derives both from the new UID. A Job with `manualSelector` is returned unchanged.
    """
    if job["spec"].get("manualSelector"):
        return job
    labels = without(section(section(job["spec"]["template"], "metadata"), "labels"), *_JOB_LABELS)
    return replaced(
        {**job, "spec": without(job["spec"], "selector")}, ("spec", "template", "metadata", "labels"), labels
    )


def _replacement(pairs: Sequence[Pair], replace: str) -> str:
    """Return a shell pipeline that deletes objects, and creates them again with changes.

    *pairs* has each object before and after its change. *replace* is the ``kubectl replace --force`` command that ends
    the pipeline. One pipeline handles all objects, so that all are deleted before the first is created. Otherwise the
    scheduler could bind a pod group that still has some of its old members.
    """
    by_patch = defaultdict[str, list[JsonObject]](list)
    for old, new in pairs:
        by_patch[_patch(old, new)].append(old)
    reads = [
        f"kubectl get {_named(*objects)} -o json | kubectl patch --local -f - {patch} -o json"
        for patch, objects in by_patch.items()
    ]
    return f"{reads[0] if len(reads) == 1 else '(' + '; '.join(reads) + ')'} | {replace}"


def _named(*objects: JsonObject) -> str:
    """Return kubectl's arguments for objects of one namespace, such as ``pod/a pod/b -n web``."""
    names = dict.fromkeys(f"{_type_of(obj)}/{obj['metadata']['name']}" for obj in objects)
    namespace = objects[0]["metadata"].get("namespace")
    return shlex.join([*names, "-n", namespace] if namespace else names)


def _type_of(obj: JsonObject) -> str:
    is_ambiguous = obj["kind"] in ("PodGroup", "Queue", "Workload")  # several APIs have these
    return f"{obj['kind']}.{obj['apiVersion'].partition('/')[0]}".lower() if is_ambiguous else str(obj["kind"]).lower()


def _patch(old: JsonObject, new: JsonObject) -> str:
    return f"--type json -p {shlex.quote(_operations(old, new))}"


def _operations(old: JsonObject, new: JsonObject) -> str:
    notes = (section(each["metadata"], "annotations") for each in (old, new))
    limits = ({key: each.get(key) for key in READ_ANNOTATIONS} for each in notes)
    return inert_json(
        [*_differences("/metadata/annotations", *limits), *_differences("/spec", old["spec"], new["spec"])]
    )


def _differences(path: str, old: Any, new: Any) -> Iterator[JsonObject]:
    """Yield the JSON patch from *old* to *new*. For readability, it only adds, replaces and removes."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for name in sorted(old | new):
            below = f"{path}/{name.replace('~', '~0').replace('/', '~1')}"
            yield from _differences(below, old.get(name), new.get(name))
    elif isinstance(old, list) and isinstance(new, list) and 0 < len(old) <= len(new):
        for index, each in enumerate(old):
            yield from _differences(f"{path}/{index}", each, new[index])
        yield from ({"op": "add", "path": f"{path}/-", "value": each} for each in new[len(old) :])
    elif new is None:
        yield {"op": "remove", "path": path}
    else:
        yield {"op": "add" if old is None else "replace", "path": path, "value": new}
