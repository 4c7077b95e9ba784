"""Common configurations and flags give the same result with Berth and with the real kube-scheduler.

Both must accept or reject the same input, and write the same effective configuration. If both reject it, both errors
must contain the words that users search for. No API server is needed.
"""

import asyncio
import json
import os
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from textwrap import dedent
from typing import Any

import pytest
import yaml
from e2e.controlplane.build import DEFAULT_MINOR
from msgspec.structs import fields
from testkit.builders.config import row_of

from berth.cli.commands.config import config
from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags
from berth.core.config.types import KubeSchedulerConfiguration
from berth.core.config.versions import ROWS
from berth.core.registry import IN_TREE
from berth.process.runtime.app import run
from berth.process.runtime.logs import LogControl
from berth.process.runtime.start_errors import StartError

Judge = Callable[[Sequence[str]], dict[str, Any] | str]
"""Maps flags to the effective configuration, or to the error text."""

ZONES = "maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway"
MINOR = os.environ.get("K8S") or DEFAULT_MINOR
NOWHERE = "http://127.0.0.1:1"
HEAD = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"


def arguments(plugin: str, text: str) -> str:
    """A profile in which *plugin* has the arguments *text*."""
    return f"profiles: [{{pluginConfig: [{{name: {plugin}, args: {text}}}]}}]"


ACCEPTED = {
    "nothing but its kind": "",
    "nodes are filled up, and first those with accelerators": """
        profiles:
        - schedulerName: packer
          pluginConfig:
          - name: NodeResourcesFit
            args:
              scoringStrategy:
                type: MostAllocated
                resources: [{name: cpu, weight: 1}, {name: memory, weight: 0}, {name: nvidia.com/gpu, weight: 20}]
        """,
    "a curve of utilization": """
        profiles:
        - pluginConfig:
          - name: NodeResourcesFit
            args:
              scoringStrategy:
                type: RequestedToCapacityRatio
                resources: [{name: example.com/fpga}]
                requestedToCapacityRatio: {shape: [{utilization: 0, score: 0}, {utilization: 85, score: 10}]}
        """,
    "everything spreads over zones": """
        clientConnection: {qps: 100}
        profiles:
        - pluginConfig:
          - name: PodTopologySpread
            args:
              defaultingType: List
              defaultConstraints:
              - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}
              - {maxSkew: 3, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}
        """,
    "no pod spreads unless it asks to": """
        profiles: [{pluginConfig: [{name: PodTopologySpread, args: {defaultingType: List}}]}]
        """,
    "a second profile that does not score": """
        profiles:
        - schedulerName: default-scheduler
        - schedulerName: fast
          percentageOfNodesToScore: 0
          plugins: {preScore: {disabled: [{name: "*"}]}, score: {disabled: [{name: "*"}]}}
        """,
    "other weights": """
        profiles:
        - plugins:
            multiPoint:
              enabled: [{name: ImageLocality, weight: 50}]
              disabled: [{name: NodeResourcesBalancedAllocation}]
            score:
              disabled: [{name: InterPodAffinity}]
              enabled: [{name: InterPodAffinity, weight: 7}, {name: NodeAffinity}]
        """,
    "every plugin is named": """
        profiles:
        - plugins:
            multiPoint:
              disabled: [{name: "*"}]
              enabled: [{name: PrioritySort}, {name: NodeResourcesFit}, {name: TaintToleration}, {name: DefaultBinder}]
        """,
    "a weight below zero that the others make up for": """
        profiles: [{plugins: {multiPoint: {enabled: [{name: ImageLocality, weight: -1}]}}}]
        """,
    "a plugin of elsewhere is turned off": """
        profiles: [{plugins: {score: {disabled: [{name: Trimaran}]}}}]
        """,
    "arguments for a plugin of elsewhere that is not used": """
        profiles: [{pluginConfig: [{name: NetworkOverhead, args: {weightsName: UserDefined}}]}]
        """,
    "no preemption, and its arguments": """
        profiles:
        - plugins: {postFilter: {disabled: [{name: DefaultPreemption}]}}
          pluginConfig:
          - name: DefaultPreemption
            args: {minCandidateNodesPercentage: 0, minCandidateNodesAbsolute: 1}
        """,
    "nodes are set apart for a profile": """
        profiles:
        - schedulerName: batch
          pluginConfig:
          - name: NodeAffinity
            args:
              addedAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                  nodeSelectorTerms: [{matchExpressions: [{key: pool, operator: In, values: [batch]}]}]
                preferredDuringSchedulingIgnoredDuringExecution:
                - {weight: 5, preference: {matchFields: [{key: metadata.name, operator: NotIn, values: [a]}]}}
        """,
    "resources that an extender counts": """
        profiles:
        - pluginConfig:
          - name: NodeResourcesFit
            args: {ignoredResources: [example.com/slots], ignoredResourceGroups: [lab.example.com]}
          - name: NodeResourcesBalancedAllocation
            args: {resources: [{name: cpu, weight: 1}, {name: example.com/gpu, weight: 1}]}
        """,
    "an extender in the style of TopoLVM": """
        extenders:
        - {urlPrefix: "http://127.0.0.1:9251", filterVerb: predicate, prioritizeVerb: prioritize, weight: 1,
          nodeCacheCapable: false, managedResources: [{name: topolvm.io/capacity, ignoredByScheduler: true}]}
        """,
    "an extender in the style of HAMi": """
        profiles:
        - {schedulerName: a, pluginConfig: [{name: NodeResourcesFit, args: {ignoredResources: [example.com/own]}}]}
        - {schedulerName: b}
        extenders:
        - {urlPrefix: "https://127.0.0.1:443", filterVerb: filter, bindVerb: bind, nodeCacheCapable: true, weight: 1,
          httpTimeout: 30s, enableHTTPS: true, tlsConfig: {insecure: true}, managedResources:
          [{name: nvidia.com/gpumem, ignoredByScheduler: true}, {name: nvidia.com/gpu, ignoredByScheduler: true}]}
        """,
    "extenders in the styles of stork and gpushare": """
        extenders:
        - {urlPrefix: "http://stork:8099", filterVerb: filter, prioritizeVerb: prioritize, weight: 5, httpTimeout: 5m,
          enableHTTPS: false, ignorable: true, preemptVerb: preempt}
        - {urlPrefix: "http://127.0.0.1:32766/gpushare", filterVerb: filter, bindVerb: bind, nodeCacheCapable: true,
          managedResources: [{name: aliyun.com/gpu-mem, ignoredByScheduler: false}], ignorable: false}
        """,
    "odd extenders": """
        extenders:
          [{}, {httpTimeout: -1s, tlsConfig: {}}, {tlsConfig: {certFile: /missing}}, {tlsConfig: {keyData: YQ==}}]
        """,
    "little patience for volumes and devices": """
        profiles:
        - pluginConfig:
          - {name: VolumeBinding, args: {bindTimeoutSeconds: 30}}
          - {name: DynamicResources, args: {filterTimeout: 0s, bindingTimeout: 1m30s}}
        """,
    "anti-affinity weighs little": """
        profiles:
        - pluginConfig:
          - name: InterPodAffinity
            args:
              apiVersion: kubescheduler.config.k8s.io/v1
              kind: InterPodAffinityArgs
              hardPodAffinityWeight: 0
              ignorePreferredTermsOfExistingPods: true
        """,
    "a lease and a client of its own": """
        leaderElection:
          {leaderElect: true, leaseDuration: 1m0.5s, renewDeadline: 40s, retryPeriod: 5000ms, resourceName: second,
          resourceNamespace: schedulers}
        clientConnection: {acceptContentTypes: application/json, contentType: application/json, qps: 12.5, burst: 20}
        """,
    "no election, no limit on requests": """
        leaderElection: {leaderElect: false, resourceLock: endpoints}
        clientConnection: {qps: -1}
        """,
    "pauses, samples and no profiling": """
        parallelism: 32
        percentageOfNodesToScore: 30
        podInitialBackoffSeconds: 2
        podMaxBackoffSeconds: 2
        enableProfiling: false
        delayCacheUntilActive: true
        """,
    "profiling without contention": "enableProfiling: yes\nenableContentionProfiling: no",
    "nothing in many places": """
        leaderElection: ~
        extenders:
        profiles:
        - schedulerName:
          plugins: ~
          pluginConfig: [{name: NodeAffinity, args: ~}, {name: VolumeBinding}]
        """,
    "anchors and merged keys": """
        profiles:
        - schedulerName: a
          pluginConfig: &arguments [{name: InterPodAffinity, args: &few {hardPodAffinityWeight: 5}}]
        - {schedulerName: b, pluginConfig: *arguments}
        - schedulerName: c
          pluginConfig: [{name: InterPodAffinity, args: {<<: *few, ignorePreferredTermsOfExistingPods: true}}]
        """,
}

# configuration; words of kube-scheduler's error that both errors contain
REFUSED = {
    "a slip in a name": ("profilse: []", 'unknown field "profilse"'),
    "a slip in a list": ("profiles: [{schedlerName: mine}]", 'unknown field "profiles[0].schedlerName"'),
    "a slip in arguments": (
        arguments("InterPodAffinity", "{hardPodAffinityWeigth: 1}"),
        'unknown field "hardPodAffinityWeigth"',
    ),
    "fields of older versions": ("healthzBindAddress: 0.0.0.0:10251", 'unknown field "healthzBindAddress"'),
    "plugins without a point": (
        "profiles: [{plugins: {enabled: [{name: NodeName}]}}]",
        'unknown field "profiles[0].plugins.enabled"',
    ),
    "a key twice": ("parallelism: 1\nparallelism: 2", 'key "parallelism" already set in map'),
    "a key twice, deep inside": (
        "profiles:\n- plugins:\n    score:\n      enabled:\n      - weight: 1\n        weight: 2",
        'line 8: key "weight" already set in map',
    ),
    "no valid YAML": ("profiles: a: b", "mapping values are not allowed"),
    "a plugin that does not exist": (
        "profiles: [{plugins: {score: {enabled: [{name: NodeResourceFit}]}}}]",
        'ScorePlugin "NodeResourceFit" does not exist',
    ),
    "a plugin of elsewhere": (
        "profiles: [{schedulerName: gang, plugins: {multiPoint: {enabled: [{name: NetworkOverhead}]}}}]",
        'creating profile for scheduler name gang: PreFilterPlugin "NetworkOverhead" does not exist',
    ),
    "a plugin at a point where it has nothing to do": (
        "profiles: [{plugins: {filter: {enabled: [{name: ImageLocality}]}}}]",
        'plugin "ImageLocality" does not extend FilterPlugin plugin',
    ),
    "a plugin that was removed": (
        "profiles: [{plugins: {filter: {disabled: [{name: EBSLimits}], enabled: [{name: EBSLimits}]}}}]",
        'profiles[0].plugins.filter.enabled[0]: Invalid value: "EBSLimits": was invalid in version "v1"',
    ),
    "a plugin twice": (
        "profiles: [{plugins: {score: {enabled: [{name: NodeAffinity}, {name: NodeAffinity}]}}}]",
        'plugin "NodeAffinity" already registered as "ScorePlugin"',
    ),
    "arguments twice": (
        "profiles: [{pluginConfig: [{name: NodeAffinity}, {name: NodeAffinity}]}]",
        'profiles[0].pluginConfig[1]: Duplicate value: "NodeAffinity"',
    ),
    "arguments of another plugin": (
        arguments("NodeAffinity", "{apiVersion: kubescheduler.config.k8s.io/v1, kind: VolumeBindingArgs}"),
        "args for plugin NodeAffinity were not of type NodeAffinityArgs",
    ),
    "nothing binds": (
        "profiles: [{plugins: {bind: {disabled: [{name: '*'}]}}}]",  # from 1.38 on, DeferredPodScheduling binds too
        "at least one bind plugin is needed for profile with scheduler name",
    ),
    "nothing sorts": (
        "profiles: [{plugins: {queueSort: {disabled: [{name: '*'}]}}}]",
        "only one queue sort plugin required for profile with scheduler name",
    ),
    "a weight below zero": (
        "profiles: [{plugins: {score: {enabled: [{name: NodeAffinity, weight: -2}]}}}]",
        "total score of Score plugins could overflow",
    ),
    "two profiles of one name": (
        "profiles: [{schedulerName: a}, {schedulerName: a}]",
        "profiles[1].schedulerName: Duplicate value: ",
    ),
    "two profiles, one without a name": (
        "profiles: [{schedulerName: a}, {}]",
        "profiles[1].schedulerName: Required value",
    ),
    "more than all nodes": ("percentageOfNodesToScore: 101", "percentageOfNodesToScore: Invalid value: 101"),
    "no parallelism": ("parallelism: 0", "parallelism: Invalid value: 0: should be an integer value greater than zero"),
    "pauses that shrink": (
        "podInitialBackoffSeconds: 20\npodMaxBackoffSeconds: 5",
        "podMaxBackoffSeconds: Invalid value: 5",
    ),
    "a lease that ends before it is renewed": (
        "leaderElection: {leaseDuration: 5s}",
        'leaderElection.leaseDuration: Invalid value: "10s": must be greater than `RenewDeadline`',
    ),
    "a lock of older versions": (
        "leaderElection: {resourceLock: endpointsleases}",
        'resourceLock value must be "leases"',
    ),
    "a rate below zero": ("clientConnection: {burst: -5}", "clientConnection.burst: Invalid value: -5"),
    "a strategy that does not exist": (
        arguments("NodeResourcesFit", "{scoringStrategy: {type: BinPacking}}"),
        'scoringStrategy.type: Unsupported value: "BinPacking"',
    ),
    "a resource that weighs too much": (
        arguments(
            "NodeResourcesFit", "{scoringStrategy: {type: MostAllocated, resources: [{name: cpu, weight: 200}]}}"
        ),
        "resource weight of cpu not in valid range (0, 100]",
    ),
    "default constraints with a selector": (
        arguments(
            "PodTopologySpread", f"{{defaultingType: List, defaultConstraints: [{{{ZONES}, labelSelector: {{}}}}]}}"
        ),
        "defaultConstraints[0].labelSelector: Forbidden",
    ),
    "constraints that the defaulting overrides": (
        arguments("PodTopologySpread", f"{{defaultConstraints: [{{{ZONES}}}]}}"),
        "when .defaultConstraints are not empty",
    ),
    "a missing certificate of an extender": (
        "extenders: [{enableHTTPS: true, tlsConfig: {certFile: /missing.crt, keyFile: /missing.key}}]",
        "couldn't build extenders: open /missing.crt: no such file or directory",
    ),
    "a CA that is not to be used": (
        "extenders: [{tlsConfig: {insecure: true, caFile: /ca.crt}}]",
        "specifying a root certificates file with the insecure flag is not allowed",
    ),
    "a CA that is no certificate": ("extenders: [{tlsConfig: {caData: YQ==}}]", "couldn't build extenders: "),
    "a key that is not in base64": ("extenders: [{tlsConfig: {keyData: '-----BEGIN'}}]", "illegal base64 data"),
    "a resource to ignore, and no plugin that checks resources": (
        (
            "profiles: [{plugins: {multiPoint: {disabled: [{name: NodeResourcesFit}]}}}]\n"
            "extenders: [{managedResources: [{name: example.com/gpu, ignoredByScheduler: true}]}]"
        ),
        "couldn't build extenders: can't find NodeResourcesFitArgs in plugin config",
    ),
    "a wrong word for a number": ("parallelism: many", "parallelism"),
    "a number for a duration": ("leaderElection: {leaseDuration: 15}", ""),
}

# text of the whole file; words of kube-scheduler's error that both errors contain
OTHER_FILES = {
    "an empty file": ("", "Object 'Kind' is missing"),
    "a configuration of an older version": (
        HEAD.replace("/v1", "/v1beta3"),
        'no kind "KubeSchedulerConfiguration" is registered for version "kubescheduler.config.k8s.io/v1beta3"',
    ),
    "the ConfigMap around it": ("apiVersion: v1\nkind: ConfigMap\ndata: {}\n", 'no kind "ConfigMap" is registered'),
}

FLAGS: dict[str, list[str]] = {
    "the lease of a second scheduler": ["--leader-elect-resource-name=mine", "--leader-elect-lease-duration=30s"],
    "no election": ["--leader-elect=false", "--leader-elect-retry-period=0s"],
    "a lock of older versions": ["--leader-elect-resource-lock=endpoints"],
    "a client of its own": ["--kube-api-qps=5.5", "--kube-api-burst=7", "--kube-api-content-type=application/json"],
    "no burst": ["--kube-api-burst=-1"],
    "no burst and no limit": ["--kube-api-burst=-1", "--kube-api-qps=-1"],
    "no profiling": ["--profiling=false", "--contention-profiling=false"],
    "a log that is not flushed": ["--log-flush-frequency=0"],
    "levels by file in JSON": ["--logging-format=json", "--vmodule=a=1"],
    "an unknown log format": ["--logging-format=xml"],
    "streams below zero": ["--http2-max-streams-per-connection=-1"],
    "a version that is not served any more": ["--emulated-version=1.30"],
    "a version to come": ["--emulated-version=1.99"],
    "no beta features": ["--feature-gates=AllBeta=false"],
    "all alpha features": ["--feature-gates=AllAlpha=true,AllBeta=true"],
    "an unknown gate": ["--feature-gates=NoSuchGate=true"],
    "a locked gate": ["--feature-gates=NodeInclusionPolicyInPodTopologySpread=false"],
    "a gate that is no boolean": ["--feature-gates=AllBeta=maybe"],
    "a port that does not exist": ["--secure-port=70000"],
    "an unknown version of TLS": ["--tls-min-version=VersionTLS14"],
    "an unknown cipher suite": ["--tls-cipher-suites=ROT13"],
    "a flag of older versions": ["--port=0"],
    "hidden metrics of the previous version": [f"--show-hidden-metrics-for-version={row_of(MINOR).previous_minor}"],
    "hidden metrics of an older version": ["--show-hidden-metrics-for-version=1.34"],
    "a word too many": ["serve"],
}


@pytest.fixture
def reference(envtest_assets: Path, tmp_path: Path) -> Judge:
    program = envtest_assets / "kube-scheduler"
    written = tmp_path / "reference.yaml"

    def judge(flags: Sequence[str]) -> dict[str, Any] | str:
        done = subprocess.run(
            [program, *flags, f"--write-config-to={written}"], capture_output=True, text=True, timeout=60, check=False
        )
        if done.returncode != 0:
            return done.stderr.replace('\\"', '"')  # the log puts quotes into quotes
        written_out: dict[str, Any] = yaml.safe_load(written.read_text("utf-8"))
        return written_out

    return judge


@pytest.fixture
def ours(tmp_path: Path) -> Judge:
    written = tmp_path / "ours.yaml"
    version = f"--emulated-version={MINOR}"

    def judge(flags: Sequence[str]) -> dict[str, Any] | str:
        try:
            asyncio.run(run(parse_flags([version, *flags, f"--write-config-to={written}"]), LogControl(0)))
        except (StartError, EarlyExit) as refusal:
            return str(refusal)
        written_out: dict[str, Any] = yaml.safe_load(written.read_text("utf-8"))
        return written_out

    return judge


def answers(judges: Sequence[Judge], text: str, folder: Path) -> list[dict[str, Any] | str]:
    """The result of each scheduler for a configuration file with *text*."""
    file = folder / "config.yaml"
    file.write_text(text, encoding="utf-8")
    return [judge([f"--config={file}", f"--master={NOWHERE}", "--secure-port=0"]) for judge in judges]


@pytest.mark.parametrize("body", ACCEPTED.values(), ids=ACCEPTED)
def test_a_configuration_means_the_same(
    body: str, reference: Judge, ours: Judge, tmp_path: Path, real_minor: str
) -> None:
    theirs, own = answers((reference, ours), HEAD + dedent(body), tmp_path)
    if real_minor == "1.34" and "bindingTimeout" in body:
        assert 'unknown field "bindingTimeout"' in theirs
        assert 'unknown field "bindingTimeout"' in own
    else:
        assert isinstance(theirs, dict), theirs
        assert own == theirs


@pytest.mark.parametrize(("body", "words"), REFUSED.values(), ids=REFUSED)
def test_a_refusal_holds_the_words_of_the_reference(
    body: str, words: str, reference: Judge, ours: Judge, tmp_path: Path
) -> None:
    for answer in answers((reference, ours), HEAD + body, tmp_path):
        assert isinstance(answer, str)
        assert words in answer


@pytest.mark.parametrize(("text", "words"), OTHER_FILES.values(), ids=OTHER_FILES)
def test_a_file_that_is_something_else_is_refused(
    text: str, words: str, reference: Judge, ours: Judge, tmp_path: Path
) -> None:
    for answer in answers((reference, ours), text, tmp_path):
        assert isinstance(answer, str)
        assert words in answer


@pytest.mark.parametrize("flags", FLAGS.values(), ids=FLAGS)
def test_flags_mean_the_same(flags: list[str], reference: Judge, ours: Judge) -> None:
    theirs, own = (judge([f"--master={NOWHERE}", *flags]) for judge in (reference, ours))
    assert isinstance(own, type(theirs)), (theirs, own)
    if isinstance(theirs, dict):
        assert own == theirs


def enabling(plugin: str) -> bytes:
    return f"{HEAD}profiles: [{{plugins: {{multiPoint: {{enabled: [{{name: {plugin}}}]}}}}}}]".encode()


def all_fields() -> dict[str, bytes]:
    """A file for each field at the top, so that a new one of Berth's own is noticed."""
    keys = (field.encode_name for field in fields(KubeSchedulerConfiguration))
    return {key: f"{HEAD}{key}: null".encode() for key in keys if key not in ROWS[0].unknown_fields}


IN_BRACES = "{" + ", ".join(HEAD.splitlines()) + "}"
VALID_FOR_BERTH = {
    **all_fields(),
    **{name: enabling(name) for name in IN_TREE.keys() - {it.name for it in ROWS[0].multi_point} - {"Coscheduling"}},
    "a bundled plugin": enabling("DevicePacking"),
    "arguments of Berth's own": (HEAD + arguments("CapacityScheduling", "{halfLife: 1h}")).encode(),
    "UTF-16": HEAD.encode("utf-16"),
    "UTF-32": HEAD.encode("utf-32"),
    "a comment before the document": f"# mine\n---\n{HEAD}".encode(),
    "an empty document first": f"---\n---\n{HEAD}".encode(),
    "YAML in braces": IN_BRACES.encode(),
    "YAML in braces after a comment": f"# mine\n{IN_BRACES}".encode(),
    "JSON after an empty line": f"\n{json.dumps(yaml.safe_load(HEAD))}".encode(),
}


@pytest.mark.parametrize("name", sorted(VALID_FOR_BERTH))
def test_the_check_says_if_the_reference_refuses_a_file(name, reference, tmp_path, capsys):
    file = tmp_path / "config.yaml"
    file.write_bytes(VALID_FOR_BERTH[name])
    assert config(["check", str(file), f"--emulated-version={MINOR}"]) == 0
    theirs = reference([f"--config={file}", f"--master={NOWHERE}", "--secure-port=0"])
    assert ("would refuse" in capsys.readouterr().out) == isinstance(theirs, str), theirs
