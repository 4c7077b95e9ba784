"""`--hide-names` leaves no text but the listed ones, and changes no decision."""

import ast
import itertools
import json
import re
from pathlib import Path
from typing import Any, get_args

import msgspec.inspect as mi
import pytest
import zstandard
from testkit.builders.config import a_document
from testkit.live import device_claims
from testkit.live.manifests import a_node, a_pod

import berth
from berth.api.gpus import is_gpu
from berth.api.quotas import model_resource, quota_resource
from berth.api.requests import is_extended, is_scalar
from berth.api.temporary_taints import is_outage_taint, is_startup_taint
from berth.cli.main import main
from berth.core.config import plugin_args
from berth.core.config.types import KubeSchedulerConfiguration
from berth.tools.records import lines, public_terms
from berth.tools.records.encoding import PRESERVED_ANNOTATIONS
from berth.tools.records.hidden_names import HiddenDump
from berth.tools.records.pseudonyms import Pseudonyms, Vocabulary

HEADER = {"v": 1, "berth": "0", "minor": "1.37", "seed": 0, "t": 0, "config": {}}
# What docs/reference/formats.md lists: uids, and what Berth writes about itself and its plugins.
LISTED_FIELDS = {"uid", "stuck", "leaving", "undeletable", "awaited", "rejectedBy"}
# Each shape has a part that alone would stay.
SHAPES = {
    "a word": "mark{}x",
    "a key in a well-known domain": "node-role.kubernetes.io/mark{}x",
    "a well-known key in another domain": "mark{}x.kubernetes.io/hostname",
    "a GPU": "nvidia.com/gpumark{}x",
    "a model": "nvidia.com/gpu.model.mark{}x",
    "a constant's beginning": "NoSchedule-mark{}x",
    "a kind of job": "mark{}xJob",
    "a version": "1.2.3-mark{}x",
    "an amount": "5mark{}x",
    "an address": "https://mark{}x:443",
    "a cause of a wait": "Resources are reserved for the waiting pod mark{}x of another namespace.",
    "a missing resource": "The nodes that suit it are too small or too few, even when they are empty: "
    "no suitable node has 2 mark{}x/chip left after its DaemonSets.",
    "a group's key": "mark{}x:a/b",
}


class Planter:
    """Builds the JSON of a type, with a distinct text in each text field and each key of a map."""

    def __init__(self, shape):
        self.texts = (shape.format(number) for number in itertools.count())
        self.fields = {}

    def text(self, field):
        text = next(self.texts)
        self.fields[re.search(r"mark\d+x", text)[0]] = field
        return text

    def of(self, kind):
        return self.value(mi.type_info(kind), "")

    def value(self, info, field):
        match info:
            case mi.StructType():
                new = {each.encode_name: self.value(each.type, each.encode_name) for each in info.fields}
            case mi.UnionType():
                new = self.value(min(info.types, key=lambda it: not isinstance(it, mi.StrType)), field)
            case mi.DictType():
                new = {self.text(field): self.value(info.value_type, field)}
            case mi.CollectionType():
                new = [self.value(info.item_type, field)]
            case mi.AnyType() | mi.RawType():
                new = {self.text(field): [self.text(field)]}
            case mi.IntType() | mi.FloatType():
                new = 1
            case mi.BoolType():
                new = True
            case _:
                new = self.text(field)
        return new


def hidden(*body, header=HEADER):
    return HiddenDump([json.dumps(each).encode() + b"\n" for each in (header, *body)]).data.decode()


def left_in(planter, text):
    return {planter.fields[each] for each in re.findall(r"mark\d+x", text)}


@pytest.mark.parametrize("shape", SHAPES.values(), ids=SHAPES)
def test_no_text_of_any_field_or_key_of_any_kind_is_left(shape):
    planter = Planter(shape)
    objects = [{"in": name, "now": planter.of(kind.type)} for name, kind in lines.KINDS.items()]
    state = "RowsLine", "NodeLine", "QueuedLine", "PlacedLine", "NominatedLine", "StuckLine", "UsageLine", "StateEnd"
    others = [planter.of(getattr(lines, name)) for name in state]
    assert len(planter.fields) > 1500
    assert left_in(planter, hidden(*objects, *others)) == LISTED_FIELDS


def test_the_planted_lines_are_all_that_a_dump_can_have():
    assert len(get_args(lines.Line)) == 13  # add a new type of line to the test above


@pytest.mark.parametrize("shape", SHAPES.values(), ids=SHAPES)
def test_no_text_of_a_manifest_an_annotation_or_a_label_is_left(shape):
    """Manifests have no types, so each known field gets a text, a list and a map, as does an unknown field."""
    planter = Planter(shape)
    fields = [*sorted(public_terms.FIELDS), planter.text("")]
    manifests = [
        {"kind": kind, "spec": {field: make(field) for field in fields}, "attributes": [{"name": planter.text("")}]}
        for kind, make in (
            ("DaemonSet", planter.text),
            ("Job", lambda field: [planter.text(field)]),
            ("NodeResourceTopology", lambda _: {planter.text("a key"): planter.text("a value")}),
        )
    ]
    keys = sorted({*PRESERVED_ANNOTATIONS, *public_terms.TERMS})
    meta = {field: {key: planter.text(key) for key in keys} for field in ("labels", "annotations")}
    text = hidden(*({"manifest": each} for each in manifests), {"in": "pod", "now": {"metadata": meta}})
    assert left_in(planter, text) == {"uid"}


@pytest.mark.parametrize("shape", SHAPES.values(), ids=SHAPES)
def test_a_configuration_keeps_only_the_names_of_its_plugins(shape):
    planter = Planter(shape)
    config = planter.of(KubeSchedulerConfiguration)
    types = [each for name, each in vars(plugin_args).items() if name.endswith("Args") and isinstance(each, type)]
    (profile,) = config["profiles"]
    profile["plugins"] = {"filter": {"enabled": [{"name": "Mine"}]}}
    profile["pluginConfig"] = [{"name": "Mine", "args": planter.of(each)} for each in (*types, Any)]
    text = hidden(header=HEADER | {"config": config, "server": planter.text("server")})
    assert (left_in(planter, text), text.count('"Mine"')) == (set(), len(types) + 2)


@pytest.mark.parametrize(
    "secret",
    ["10.77.77.77", "ip-10-77-77-77.internal", "1324077045677", "7777-7777-7777", "77:77:77:77:77:77", "机密", "🤫"],
)
def test_addresses_serial_numbers_and_other_alphabets_are_hidden(secret):
    attributes = {"serial": {"string": secret}, "number": {"int": 1324077045677}}
    meta = {"name": secret, "labels": {"a": secret}}
    text = hidden({"in": "resourceslice", "now": {"metadata": meta, "spec": {"devices": [{"attributes": attributes}]}}})
    assert ("77" in text, text.isascii()) == (False, True)


def hidden_names(*body, names):
    dump = HiddenDump([json.dumps(each).encode() + b"\n" for each in (HEADER, *body, {"images": dict.fromkeys(names)})])
    return list(map(dump.rename, names))


def shapes(*body, names):
    return [re.sub(r"n\d+", "n", each) for each in hidden_names(*body, names=names)]


def queued(name, labels=(), **spec):
    return {"queued": {"metadata": {"name": name, "labels": dict(labels)}, "spec": spec}}


@pytest.mark.parametrize(
    "node",
    [
        "ec2-3-15-20-7.us-east-2.compute.amazonaws.com",
        "host-5-161-44-9",
        "node-172-20-001-005",
        "node-10_51_52_53",
        "node10-31-41-59",
        "ip10-0-3-7",
        "vm10.71.72.73",
        "k8s-12-10-61-62-63",
        "00-16-3e-12-34-56",
        "2001-db8-0-1--25",
        "rack-7",
    ],
)
def test_no_digit_of_a_nodes_name_is_left(node):
    static = f"proxy-{node}"
    row = {"row": 0, "node": {"metadata": {"name": node}}}
    found = shapes(row, queued(static, nodeName=node), queued("web-0"), names=[node, static, f"{node}-gpu"])
    assert re.findall(r"\d", "".join(found)) == []


JOB_SET = {
    "jobset.sigs.k8s.io/job-index": "2",
    "batch.kubernetes.io/job-name": "x-w-2",
    "batch.kubernetes.io/job-completion-index": "3",
}


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (queued("web-0"), {"web-0": "n-0", "data-web-12": "n-n-12", "web-0-tmp-1": "n-0-n-n", "cobweb-0": "n-n"}),
        (queued("probe-10-1-3-7"), {"probe-10-1-3-7": "n-n-n-n-7"}),
        (queued("w-0-1"), {"w-0-1": "n-0-1", "w-10": "n-10"}),
        (queued("x-w-2-3-abcde", JOB_SET), {"x-w-2-3-abcde": "n-n-2-3-n", "x-w-2": "n-n-2"}),
        (queued("llm-4-1", {"leaderworkerset.sigs.k8s.io/name": "llm"}), {"llm-4-1": "n-4-1", "llm-4-rev": "n-4-n"}),
        ({"manifest": {"kind": "StatefulSet", "metadata": {"name": "db-9"}}}, {"data-db-9-2": "n-n-n-2"}),
    ],
)
def test_only_the_indexes_of_pods_stay_also_in_derived_names(line, expected):
    assert shapes(line, names=list(expected)) == list(expected.values())


def test_names_with_digits_keep_their_order():
    names = sorted(f"{stem}-{end}" for stem in ("host", "web") for end in ("1", "1-5", "10", "2", "9-1", "a"))
    new = hidden_names(queued("web-1"), names=names)
    assert new == sorted(set(new))


def test_an_extender_keeps_only_its_scheme_and_port():
    text = hidden(header=HEADER | {"config": {"extenders": [{"urlPrefix": "https://[fd00::77]:8443/acme"}]}})
    assert re.search(r'"https://n\d:8443/n\d"', text)


def replaced(method, *texts):
    vocabulary = Vocabulary()
    for each in texts:
        getattr(vocabulary, method)(each)
    return list(map(getattr(Pseudonyms(vocabulary), method), texts))


def test_names_and_numbers_keep_their_order_and_stay_distinct():
    names = replaced("name", "a", "a-1", "a-b", "ab", "cpu", "default", "gpu", "z")
    numbers = list(map(int, replaced("name", "-70000", "-5", "0", "9999", "20000", "81559", "100000")))
    assert (names, numbers) == (sorted(set(names)), sorted(set(numbers)))


@pytest.mark.parametrize(
    "term",
    [
        "acme.com/chip",
        "acme.com/biggpu",
        "acme.com/gpumem",
        "acme.com/gpu-cores",
        "gpu.acme.com/memory",
        "acme.com/mig-1",
        "acme",
        "acme.kubernetes.io/chip",
        "requests.acme.com/chip",
        "hugepages-2Mi",
        "attachable-volumes-acme",
        "node.kubernetes.io/acme",
        "startup-taint.acme.com/boot",
        "acme.com/agent-not-ready",
        "readiness.k8s.io/acme",
    ],
)
def test_a_hidden_term_keeps_its_meaning(term):
    (new,) = replaced("term", term)
    questions = is_gpu, is_extended, is_scalar, is_outage_taint, is_startup_taint
    assert ("acme" in new, [each(new) for each in questions]) == (False, [each(term) for each in questions])


def test_a_quota_still_names_its_class_and_its_model():
    aliases = "deviceclass/acme", "deviceclass.resource.kubernetes.io/acme", quota_resource("deviceclass/acme")
    name, chip, model, *new = replaced("term", "acme", "a.com/chip", model_resource("a.com/chip", "acme"), *aliases)
    assert (model, set(map(quota_resource, new))) == (
        model_resource(chip, name),
        {quota_resource(f"deviceclass/{name}")},
    )


@pytest.mark.slow
def test_each_key_that_the_scheduler_gives_a_meaning_is_listed():
    key = re.compile(r"[a-z][a-z0-9.-]*\.(io|dev|sh|com|org)/[a-z][-a-z.]*[a-z]")
    root = Path(berth.__file__).parent
    files = [file for folder in ("api", "core", "contrib") for file in (root / folder).rglob("*.py")]
    constants = (node for file in files for node in ast.walk(ast.parse(file.read_text())))
    keys = {node.value for node in constants if isinstance(node, ast.Constant) and key.fullmatch(str(node.value))}
    only_written = {"linkerd.io/inject", "sidecar.istio.io/inject"}
    assert len(keys) > 50
    assert keys - public_terms.TERMS == only_written


@pytest.fixture
def outcomes(tmp_path, capsys):
    """A function that gives each pod's node number or kind of cause in a hidden dump. A plain dump must agree."""

    def of_dump(*flags):
        file = tmp_path / "dump"
        assert main(["dump", str(tmp_path / "in.json"), "-n", "default", "-o", str(file), *flags]) == 0
        text = zstandard.decompress(file.read_bytes()).decode()
        capsys.readouterr()
        main(["explain", "-A", str(file), "-o", "json", "--time=0"])
        causes = json.loads(capsys.readouterr().out)["causes"]
        found = {
            int(pod.rpartition("-")[2]): cause["example"].get("node", "").rpartition("-")[2]
            or cause["example"]["because"]["kind"]
            for cause in causes
            for pod in cause["pods"]
        }
        return text, [found[each] for each in sorted(found)]

    def compare(objects, **profile):
        (tmp_path / "in.json").write_text(json.dumps(objects))
        (tmp_path / "config.json").write_text(json.dumps(a_document(profiles=[profile])))
        flag = f"--config={tmp_path / 'config.json'}"
        text, found = of_dump("--hide-names", flag)
        assert ("acme" in text.lower(), found) == (False, of_dump(flag)[1])
        return found

    return compare


ATTRIBUTES = 'device.attributes["gpu.example.com"]'


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("expression", "outcome"),
    [
        (f'{ATTRIBUTES}.acmeModel.startsWith("Acme-H") // acme', "2"),
        (f"{ATTRIBUTES}.acmeModel.lowerAscii().matches(r'^acme-l[0-9]$')", "1"),
        (f'cel.bind(acme, {ATTRIBUTES}, acme.acmeSerial > 70000 && size(acme["acmeModel"]) == 9)', "2"),
        (f'{ATTRIBUTES}.acmeVersion.isLessThan(semver("1.2.3-acmeb"))', "1"),
        ('device.capacity["acme.com"].acmeRam.compareTo(quantity("50Gi")) > 0', "2"),
        (f'{ATTRIBUTES}.acmeModel == "acme"', "devices"),
        (f"{ATTRIBUTES}.acmeMissing == 1", "error"),
        ("acme(", "error"),
    ],
)
def test_a_device_selector_selects_the_same_devices(outcomes, expression, outcome):
    def devices(node, model, serial, version, memory):
        attributes = {
            "acmeModel": {"string": model},
            "acmeSerial": {"int": serial},
            "acmeVersion": {"version": version},
        }
        capacity = {"acme.com/acmeRam": {"value": memory}}
        return a_node(node), device_claims.a_slice(node, "acme-0", "acme-1", attributes=attributes, capacity=capacity)

    claim = device_claims.a_device_claim("acme", count=2, selectors=[{"cel": {"expression": expression}}])
    claim["spec"]["devices"]["constraints"] = [{"matchAttribute": "gpu.example.com/acmeModel"}]
    objects = [
        *devices("acme-1", "Acme-L4", 60000, "1.2.3-acmea", "24Gi"),
        *devices("acme-2", "Acme-H100", 80000, "1.2.3-acmec", "80Gi"),
        device_claims.a_device_class(),
        claim,
        device_claims.a_pod_with("acme-0", "acme"),
    ]
    assert outcomes(objects) == [outcome]


def two_nodes(**spec):
    """The default configuration prefers the first node, which is larger."""
    nodes = [a_node(f"acme-{n}", cpu=cpu, labels={"acme.com/tier": f"acme{n}"}) for n, cpu in ((1, "64"), (2, "2"))]
    for node, chips in zip(nodes, ("1", "8"), strict=True):
        node["status"]["allocatable"]["acme.com/chip"] = chips
    return [*nodes, device_claims.a_pod_asking("acme-0", 1, "acme.com/chip", **spec)]


TIER = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "acme.com/tier", "operator": "In", "values": ["acme2"]}]}]}
CHIPS = [{"name": "acme.com/chip", "weight": 1}]


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("plugin", "args"),
    [
        ("NodeAffinity", {"addedAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": TIER}}),
        ("NodeResourcesFit", {"scoringStrategy": {"type": "LeastAllocated", "resources": CHIPS}}),
        ("NodeResourcesAllocatable", {"mode": "Most", "resources": CHIPS}),
    ],
)
def test_a_configuration_names_the_same_keys_and_resources(outcomes, plugin, args):
    plugins = {"score": {"enabled": [{"name": plugin, "weight": 50}]}}
    profile = {"schedulerName": "acme", "plugins": plugins, "pluginConfig": [{"name": plugin, "args": args}]}
    assert outcomes(two_nodes(schedulerName="acme"), **profile) == ["2"]


@pytest.mark.slow
def test_a_group_of_resources_is_still_ignored(outcomes):
    objects = [a_node("acme-1"), device_claims.a_pod_asking("acme-0", 1, "acme.com/chip")]
    config = [{"name": "NodeResourcesFit", "args": {"ignoredResourceGroups": ["acme.com"]}}]
    assert outcomes(objects, pluginConfig=config) == ["1"]


PLUGIN = """
from typing import Literal
from berth.v1 import Args, Plugin


class TierArgs(Args):
    label_key: str
    wanted: dict[str, str]
    strictness: Literal["strict", "lax"] = "lax"


class Tier(Plugin):
    args: TierArgs

    def filter(self, pod, node):
        wanted = self.args.wanted[pod.metadata.namespace]
        if self.args.strictness == "strict" and node.metadata.labels[self.args.label_key] != wanted:
            return "wrong tier"
"""


@pytest.mark.slow
def test_the_arguments_of_a_users_plugin_follow_the_objects(tmp_path, capsys):
    (tmp_path / "plugins").mkdir()
    (tmp_path / "plugins" / "tier.py").write_text(PLUGIN)
    args = {"labelKey": "acme.com/tier", "wanted": {"default": "acme2"}, "strictness": "strict"}
    plugins = {"filter": {"enabled": [{"name": "Tier"}]}}
    config = a_document(profiles=[{"plugins": plugins, "pluginConfig": [{"name": "Tier", "args": args}]}])
    (tmp_path / "config.json").write_text(json.dumps(config))
    (tmp_path / "in.json").write_text(json.dumps([*two_nodes()[:2], a_pod("acme-0")]))
    folder, file = f"--plugin-dir={tmp_path / 'plugins'}", tmp_path / "dump"
    flags = f"--config={tmp_path / 'config.json'}", "--hide-names", f"-o{file}"
    assert main(["dump", str(tmp_path / "in.json"), "-n", "default", folder, *flags]) == 0
    assert b"acme" not in zstandard.decompress(file.read_bytes())
    main(["explain", "-A", str(file), folder, "-o", "json"])
    assert json.loads(capsys.readouterr().out)["causes"][0]["example"]["node"].endswith("-2")


EXAMPLES = Path(__file__).parents[3] / "examples" / "plugins"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("folder", "name", "args"),
    [
        ("office_hours", "OfficeHours", {"timeZone": "Europe/Berlin"}),
        ("one_tenant", "OneTenant", None),
    ],
)
def test_a_plugin_that_needs_the_real_names_is_left_out(tmp_path, capsys, folder, name, args):
    enabled = [{"name": name}, {"name": "PodState"}]
    profile = {
        "plugins": {"multiPoint": {"enabled": enabled}},
        "pluginConfig": [{"name": name, "args": args}] * bool(args),
    }
    (tmp_path / "config.json").write_text(json.dumps(a_document(profiles=[profile])))
    pod = a_pod("acme-0")
    pod["metadata"]["labels"] = {"example.com/tenant": "acme"}
    (tmp_path / "in.json").write_text(json.dumps([a_node("acme-1", labels={"example.com/system": "acme"}), pod]))
    file = tmp_path / "dump"
    flags = f"--config={tmp_path / 'config.json'}", f"--plugin-dir={EXAMPLES / folder}", "--hide-names", f"-o{file}"
    assert main(["dump", str(tmp_path / "in.json"), "-n", "default", *flags]) == 0
    assert f"hidden names: {name}.\nNames are hidden. The decision is the same for 1 waiting" in capsys.readouterr().err
    text = zstandard.decompress(file.read_bytes()).decode()
    assert re.findall(f"acme|Berlin|tenant|{name}|PodState", text) == ["PodState"]
    assert main(["explain", "-A", str(file)]) == 0  # without the plugin's code
