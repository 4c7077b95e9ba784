"""Decides for each field of a dump which of its texts stay. A text that no rule keeps is replaced as a name.

A rule needs both the field and the value: ``NoSchedule`` stays as a taint's effect, but not as a pod's name, and an
effect that Kubernetes does not define is replaced.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from berth.api import storage, topology
from berth.api.job_operators import CREATION_ORDER_ANNOTATIONS
from berth.api.json_objects import JsonObject, items, section
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.reservations.wait_cause_messages import OF_ANOTHER_NAMESPACE, OVERSIZED, cause_in
from berth.core.cluster.stores.quota_kinds import VOLCANO_QUEUE
from berth.core.framework.preemption.victim_wait import victim_wait_in
from berth.tools.explain.facts.scheduler_name_policy import CLAIM_PODS_ANNOTATION, SENT_TO_ANNOTATION
from berth.tools.records import public_terms
from berth.tools.records.pseudonyms import Pseudonyms
from berth.tools.records.public_terms import word_set

_Path = tuple[str, ...]
"""The keys that lead to a value, after two empty ones."""

_ROOT: Final = ("", "")

# Berth writes these fields of a line itself, apart from the uids. Uids must stay, because they break ties.
_OWN_FIELDS: Final = word_set(
    "berth minor gates kinds assumedScheduler in assumed rejectedBy stuck leaving undeletable awaited"
)
_LABEL_MAPS: Final = word_set("labels annotations matchLabels nodeSelector selector")
_TERM_FIELDS: Final = word_set("""
    key topologyKey matchLabelKeys mismatchLabelKeys tierName highestTierName resourceName extendedResourceName
    driver provisioner attacher deviceClassName matchAttribute distinctAttribute capacityKey schedulerName
    apiVersion apiGroup resource finalizers managedBy
""")
_LISTS_OF_TERMS: Final = word_set("drivers resources managedResources")  # the name of each item is a term
_KINDS_OF_TERMS: Final = word_set("csidriver deviceclass")  # likewise for the name of each object
_KEYS_OF_TERMS: Final = frozenset(  # likewise for the values of these annotations
    {
        topology.LEVEL_ANNOTATION,
        topology.SEGMENT_LEVEL_ANNOTATION,
        storage.MIGRATED_PLUGINS,
        CLAIM_PODS_ANNOTATION,
        SENT_TO_ANNOTATION,
        *CREATION_ORDER_ANNOTATIONS,
    }
)
_CHOICE_FIELDS: Final = word_set("""
    accessModes action allocationMode bindingConditions bindingFailureConditions completionMode declaredFeatures
    defaultingType dequeueStrategy disruptionMode effect keyType mode mountMode nodeAffinityPolicy nodeTaintsPolicy
    operator persistentVolumeReclaimPolicy phase podManagementPolicy podNetwork podReplacementPolicy preemptionPolicy
    protocol queuesFrom reason restartPolicy skipNodeOperations source state status topologyPolicies type
    unhealthyPodEvictionPolicy volumeBindingMode volumeMode whenDeleted whenScaled whenUnsatisfiable
""")
_AMOUNT_MAPS: Final = word_set("""
    allocatable allocated allocatedResources capability capacity consumedCapacity default defaultRequest defaultRequests
    deserved limits max maxLimitRequestRatio min minResources overhead podFixed requests resource resources usage used
""")
_AMOUNT_FIELDS: Final = word_set("""
    allocatable available capacity capacityMultiplier default deviceMultiplier max maxSurge maxUnavailable
    maximumVolumeSize min minAvailable perContainer perPod step validValues
""")
_TIME_FIELDS: Final = word_set("""
    allocationTimestamp completionTime creationTimestamp deletionTimestamp lastProbeTime lastTransitionTime
    lastUpdateTime requeueAt scheduleStartTime startTime
""")
_NUMBER_FIELDS: Final = word_set("resourceVersion completedIndexes failedIndexes succeededIndexes")
_POD_SET_LISTS: Final = word_set("podSets podSetAssignments reclaimablePods")
_BY_GROUP: Final = word_set("reached interrupted crashLoops")

_AMOUNT: Final = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+|[KMGTPE]i|[numkMGTPE%])?", re.ASCII)
_DURATION: Final = re.compile(r"[-+]?((\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h|d))+", re.ASCII)
_TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[-+]\d\d:\d\d)", re.ASCII)
_NUMBERS: Final = re.compile(r"[-,\d]*", re.ASCII)
_VERSION: Final = re.compile(r"(v?\d+\.\d+(?:\.\d+)?|)(.*)", re.ASCII | re.DOTALL)
_URL: Final = re.compile(r"(https?://)([^/]*?)(:[0-9]{1,5}|)(/.*|)", re.DOTALL)
_REPLICA: Final = re.compile(r"(.*/)([0-9]{1,5})(-.*)")  # a key of `ReplicaRequests`, with the size in its middle
_NUMA_ZONE: Final = re.compile(r"node-\d{1,4}", re.ASCII)
_OVERSIZED: Final = re.compile(OVERSIZED.format(r"(\S+) (\S+)"))
_JOB: Final = re.compile(rf"(\w+)(.*?)({OF_ANOTHER_NAMESPACE}|)")
_KINDS_IN_MESSAGES: Final = frozenset({"PodGroup", *(each.lower() for each in public_terms.OBJECT_KINDS)})
_FORMS: Final = frozenset(each.value for each in Form)


class FieldHider:
    """Copies the lines of a dump, and replaces each text that is not public.

    Args:
        pseudonyms: the replacements.
        selectors: the replacement of each CEL expression.
        argument_words: for each plugin that is not built in, the field names and choices that its arguments declare.
        has_volcano: False if queues are namespaces, so that a queue called ``default`` is replaced too.
    """

    def __init__(
        self,
        pseudonyms: Pseudonyms,
        selectors: Mapping[str, str],
        argument_words: Mapping[str, frozenset[str]],
        *,
        has_volcano: bool,
    ) -> None:
        self._new = pseudonyms
        self._selectors = selectors
        self._argument_words = argument_words
        self._queues = public_terms.QUEUES if has_volcano else frozenset()

    def line(self, line: JsonObject) -> JsonObject:
        new = {key: self._field_of_line(key, value) for key, value in line.items()}
        kind = line.get("in")
        if kind in _KINDS_OF_TERMS:
            new["now"]["metadata"]["name"] = self._new.term(line["now"]["metadata"]["name"])
        elif kind == VOLCANO_QUEUE.name.lower():
            new["now"]["metadata"]["name"] = self._queue(line["now"]["metadata"]["name"])
        elif section(line, "manifest").get("kind") == "NodeResourceTopology":
            new["manifest"]["attributes"] = self._numa_settings(line["manifest"])
        return new

    def _field_of_line(self, key: str, value: Any) -> Any:
        if key in _OWN_FIELDS:
            return value
        if key == "config":
            return self._config(value, (*_ROOT, key), frozenset())
        if rename := {"images": self._new.name, "replicas": self._replica_key}.get(key):
            return {rename(name): self._value(each, (*_ROOT, "requests")) for name, each in value.items()}
        if key in _BY_GROUP:
            return {self._group_key(name): each for name, each in value.items()}
        return self._value(value, (*_ROOT, key))

    def _value(self, value: Any, path: _Path) -> Any:
        if isinstance(value, str):
            return self._text(value, path)
        if isinstance(value, list):
            return [self._value(each, path) for each in value]
        if isinstance(value, dict):
            return self._object(value, path)
        is_attribute = path[-1] in ("int", "ints") and path[-2] != public_terms.SELECTOR_GROUP
        return self._new.number(value) if is_attribute and isinstance(value, int) else value

    def _object(self, fields: JsonObject, path: _Path) -> JsonObject:
        field = path[-1]
        if field in _LABEL_MAPS and path[-2] != "attributes" and all(isinstance(it, str) for it in fields.values()):
            return {self._new.term(key): self._label_value(key, each) for key, each in fields.items()}
        if field == "minTaskMember":
            return {self._new.name(key): self._value(each, path) for key, each in fields.items()}
        if field == "disruptedPods":
            return {self._new.name(key): self._value(each, (*path, "startTime")) for key, each in fields.items()}
        new = {self._new.term(key): self._value(each, (*path, key)) for key, each in fields.items()}
        key = fields.get("key")
        if isinstance(key, str) and isinstance(values := fields.get("values"), list):  # a selector's requirement
            new["values"] = [self._label_value(key, str(each)) for each in values]
        return new

    def _label_value(self, key: str, text: str) -> str:
        is_measure = key in public_terms.MEASURED_KEYS and (_AMOUNT.fullmatch(text) or _DURATION.fullmatch(text))
        if is_measure or text in public_terms.LABEL_VALUES.get(key, ()):
            return text
        return self._new.term(text) if key in _KEYS_OF_TERMS else self._new.name(text)

    def _text(self, text: str, path: _Path) -> str:
        parent, field = path[-2:]
        if _is_public(text, path):
            return text
        if field in _TERM_FIELDS or (field == "name" and parent in _LISTS_OF_TERMS):
            return self._new.term(text)
        match field:
            case "expression" if parent == "cel":
                new = self._selectors.get(text) or self._new.name(text)
            case "message":
                new = self._message(text)
            case "queue" | "parent":
                new = self._queue(text) if parent in ("teams", "atStep") else self._volcano_queue(text)
            case "kind":  # the suffix tells a job from other owners
                new = self._new.name(text) + "Job" * text.endswith("Job")
            case "version" | "versions" | "server":
                new = _VERSION.sub(lambda it: it[1] + self._new.name(it[2]), text, count=1)
            case "hostIP" | "monitors" | "string" | "strings" if text:  # no name is derived from these
                new = self._new.word(text)
            case _:
                new = self._new.name(text)
        return new

    def _queue(self, name: str) -> str:
        return name if name in self._queues else self._new.name(name)

    def _volcano_queue(self, name: str) -> str:
        return name if name in public_terms.QUEUES else self._new.name(name)

    def _group_key(self, key: str) -> str:
        form, colon, rest = key.partition(":")
        return form + colon + self._new.name(rest) if form in _FORMS else self._new.name(key)

    def _replica_key(self, key: str) -> str:
        parts = _REPLICA.fullmatch(key)
        return self._new.name(parts[1]) + parts[2] + self._new.name(parts[3]) if parts else self._new.name(key)

    def _message(self, text: str) -> str:
        """Keep the clause that Berth's commands parse, without the names in it."""
        cause = cause_in(text)
        if cause is None:
            return victim_wait_in(text)
        job = _JOB.fullmatch(cause.job)
        if job:
            kind = job[1] if job[1] in _KINDS_IN_MESSAGES else self._new.name(job[1])
            cause = cause._replace(job=kind + self._new.name(job[2]) + job[3])
        if oversized := _OVERSIZED.fullmatch(cause.reason):
            amount = self._text(oversized[1], (*_ROOT, "capacity"))
            resource = "CPU" if oversized[2] == "CPU" else self._new.term(oversized[2])
            cause = cause._replace(reason=OVERSIZED.format(f"{amount} {resource}"))
        return cause.clause

    def _numa_settings(self, report: JsonObject) -> list[JsonObject]:
        """Return the attributes that describe the topology manager. A fingerprint would fit no hidden pod names."""
        found = items(report, "attributes") if isinstance(report.get("attributes"), list) else ()
        named = (each for each in found if isinstance(each, dict) and str(each.get("name")) in public_terms.CONSTANTS)
        return [{"name": each["name"], "value": self._value(each.get("value"), (*_ROOT, "mode"))} for each in named]

    def _config(self, value: Any, path: _Path, declared: frozenset[str]) -> Any:
        """Copy a part of the configuration. *declared* has the words of the plugin to which the part belongs."""
        parent, field = path[-2:]
        if field in ("addedAffinity", "defaultConstraints"):
            return self._value(value, path)
        if isinstance(value, list):
            return [self._config(each, path, declared) for each in value]
        if isinstance(value, dict):
            if field == "pluginConfig":
                declared = self._argument_words.get(value["name"], public_terms.FIELDS)
                declared |= {"apiVersion", "kind", f"{value['name']}Args"}
            return {
                self._key_of_config(key, path, declared): self._config(each, (*path, key), declared)
                for key, each in value.items()
            }
        is_plugin = "args" not in path and field == "name" and parent in ("enabled", "disabled", "pluginConfig")
        if not isinstance(value, str) or is_plugin or value in declared:  # a plugin is loaded by its name
            return value
        return self._setting(value, path)

    def _key_of_config(self, key: str, path: _Path, declared: frozenset[str]) -> str:
        return key if key in declared or "args" not in path else self._new.argument(key)

    def _setting(self, text: str, path: _Path) -> str:
        is_measure = _DURATION.fullmatch(text) or (_AMOUNT.fullmatch(text) and not text.isdecimal())
        if is_measure or _is_public(text, path):
            return text
        if path[-1] == "schedulerName":
            return self._new.term(text)
        url = _URL.fullmatch(text)
        return url[1] + self._new.word(url[2]) + url[3] + self._new.name(url[4]) if url else self._new.argument(text)


def _is_public(text: str, path: _Path) -> bool:
    """Return whether a field's whole text stays: a uid, a fixed choice, an amount, a time or a revision."""
    grandparent, parent, field = path[-3:]
    is_amount = (
        field in _AMOUNT_FIELDS
        or parent in _AMOUNT_MAPS
        or (field == "value" and grandparent in ("capacity", "counters"))
    )
    return bool(
        field == "uid"
        or (field in _CHOICE_FIELDS and text in public_terms.CONSTANTS)
        or (field == "kind" and text in public_terms.OBJECT_KINDS)
        or (is_amount and _AMOUNT.fullmatch(text))
        or (field in _TIME_FIELDS and _TIME.fullmatch(text))
        or (field in _NUMBER_FIELDS and _NUMBERS.fullmatch(text))
        or (field == "hostIP" and text == "0.0.0.0")  # noqa: S104 - the address that conflicts with all others
        or (field == "name" and parent in _POD_SET_LISTS and text in public_terms.POD_SETS)
        or (field == "name" and parent in ("zones", "costs") and _NUMA_ZONE.fullmatch(text))
    )
