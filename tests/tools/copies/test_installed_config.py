"""Without the leader, a copy gets its configuration from the chart's Deployment and ConfigMap."""

import json
import sys
from argparse import ArgumentParser
from contextlib import nullcontext
from functools import cache
from pathlib import Path

import pytest
import yaml
from testkit.fakes.listing_api import ListingApi

from berth.api.json_objects import merge_patch
from berth.cli.commands.simulate import simulate
from berth.cli.commands.size import size
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.shared_flags import add_world_options
from berth.core.config.types import API_VERSION, KIND
from berth.kube.errors import ForbiddenError
from berth.kube.leases import CONTACT_ANNOTATION
from berth.testing import an_object
from berth.tools.copies.copy_configs import config_for
from berth.tools.copies.reading import read_sources
from berth.tools.sources.connection import Connection

MANIFESTS = Path(__file__).parents[3] / "deploy" / "second-scheduler" / "berth.yaml"
OWN_LEASE = {"resourceName": "berth"}
BOTH = pytest.mark.parametrize("is_live", [True, False], ids=["live", "files"])
TRAP = "raise SystemExit('imported')"


class WatchedApi(ListingApi):
    def __init__(self, objects, forbidden):
        super().__init__(objects)
        self.forbidden = forbidden
        self.paths = []

    async def request(self, method, path, **options):
        self.paths.append(path)
        if self.forbidden and self.forbidden in path:
            raise ForbiddenError(403, "Forbidden", path)
        return await super().request(method, path, **options)


@cache
def rendered_deployment():
    return json.dumps(next(each for each in yaml.safe_load_all(MANIFESTS.read_text()) if each["kind"] == "Deployment"))


def release(name="berth", *args, namespace="kube-system", profile=None, text=None, deployment=None, **fields):
    profiles = [{"schedulerName": name, **(profile or {})}]
    config = {"apiVersion": API_VERSION, "kind": KIND, "leaderElection": OWN_LEASE, "profiles": profiles, **fields}
    made = json.loads(rendered_deployment())
    pod = made["spec"]["template"]["spec"]
    pod["containers"][0]["args"] += args
    pod["volumes"][0]["configMap"]["name"] = name
    data = {"config.yaml": yaml.safe_dump(config) if text is None else text}
    made = merge_patch(made, {"metadata": {"name": name, "namespace": namespace}, **(deployment or {})})
    return [made, an_object("v1", "ConfigMap", name, namespace=namespace, data=data)]


def enabling(*names):
    return {"plugins": {"multiPoint": {"enabled": [{"name": name} for name in names]}}}


def profiles_of(snapshot):
    return snapshot.config and [each["schedulerName"] for each in snapshot.config["profiles"]]


class Reader:
    def __init__(self, monkeypatch, folder):
        self._monkeypatch = monkeypatch
        self._file = folder / "objects.json"

    def __call__(self, objects, *flags, is_live=True, forbidden=""):
        self.api = WatchedApi(objects, forbidden)
        self._monkeypatch.setattr(Connection, "session", lambda _: nullcontext(self.api))
        self._file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        parser = ArgumentParser()
        add_world_options(parser)
        options = copy_options(parser.parse_args(["-ndefault", *flags]), [] if is_live else [str(self._file)])
        snapshot = read_sources(options)
        self.effective = config_for(options.rules, snapshot)
        return snapshot


@pytest.fixture
def read(monkeypatch, tmp_path):
    return Reader(monkeypatch, tmp_path)


@BOTH
def test_the_file_and_the_flags_give_the_rules(read, is_live):
    flags = "--held-room=forGangsAfter=7s", "--cluster_grows", "--eviction-delay", "9s", "--v=$(LEVEL)", "--newer", "x"
    objects = release("berth", *flags, "--feature-gates=GenericWorkload=true", profile=enabling("DaemonSetRoom"))
    snapshot = read(objects, is_live=is_live)
    config = read.effective.config
    assert "DaemonSetRoom" in config.profiles[0].enabled_names()
    assert (config.held_room.for_gangs_after.seconds, config.autoscaler.eviction_delay.seconds) == (7, 9)
    assert config.autoscaler.cluster_grows
    assert read.effective.features.gates.enabled("GenericWorkload")
    assert snapshot.origin.endswith(", for the Deployment kube-system/berth")
    assert not snapshot.leader


def test_the_emulated_version_counts_and_the_users_flags_win(read):
    objects = release("berth", "--emulated-version=1.36", "--eviction-delay=9s")
    read(objects, "--eviction-delay=2s")
    assert (read.effective.row.minor, read.effective.config.autoscaler.eviction_delay.seconds) == ("1.36", 2)
    assert read(objects, "--config=default").config is None


@BOTH
def test_only_the_namespace_that_the_user_names_counts(read, is_live):
    forged = release("berth", namespace="tenant")
    assert read(forged, is_live=is_live).config is None
    assert read([release()[0], forged[1]], is_live=is_live).config is None
    assert profiles_of(read(forged, "--leader-namespace=tenant", is_live=is_live)) == ["berth"]


@BOTH
@pytest.mark.parametrize("name", ["Trap", "DaemonSetRoom"])
def test_no_code_that_the_objects_name_is_imported(read, is_live, name, tmp_path, monkeypatch):
    (tmp_path / "trap.py").write_text(TRAP)
    (info := tmp_path / "trap-1.dist-info").mkdir()
    (info / "METADATA").write_text("Name: trap\nVersion: 1\n")
    (info / "entry_points.txt").write_text(f"[berth.plugins]\n{name} = trap:Trap\n")
    monkeypatch.syspath_prepend(tmp_path)
    flags = "--plugin=trap:Trap", f"--plugin-dir={tmp_path}"
    objects = release("berth", *flags, profile=enabling(name, "VolcanoGangs"))
    objects[1]["data"]["trap.py"] = TRAP
    snapshot = read(objects, is_live=is_live)
    assert {name, "VolcanoGangs"} & set(read.effective.config.profiles[0].enabled_names()) == {"VolcanoGangs"}
    assert f"ignores the leader's plugin {name}" in snapshot.notes[0]
    assert "trap" not in sys.modules


def test_nulls_may_stand_beside_a_missing_plugin(read):
    plugins = {"score": None, **enabling("Own")["plugins"]}
    assert profiles_of(read(release(profile={"plugins": plugins}))) == ["berth"]
    assert "is not used" in read(release(profiles=[None, {"plugins": plugins, "pluginConfig": [None]}])).notes[0]


def test_the_user_can_supply_a_plugin(read, tmp_path):
    code = "from berth.v1 import Plugin\nclass Own(Plugin):\n    def pre_filter(self, pod): ...\n"
    (tmp_path / "own.py").write_text(code)
    read(release(profile=enabling("Own")), f"--plugin-dir={tmp_path}")
    assert "Own" in read.effective.config.profiles[0].enabled_names()


@pytest.mark.parametrize("weight", [1, "heavy"], ids=["valid", "invalid"])
def test_no_credential_is_kept(read, weight):
    extender = {"urlPrefix": "http://me:hush@127.0.0.1:1", "filterVerb": "filter", "tlsConfig": {"keyData": "hush"}}
    args = {"watcherAddress": "http://me:hush@127.0.0.1:1", "metricProvider": {"token": "hush"}}
    profile = {**enabling("TargetLoadPacking"), "pluginConfig": [{"name": "TargetLoadPacking", "args": args}]}
    fields = {"extenders": [{**extender, "weight": weight}], "clientConnection": {"kubeconfig": "/hush"}}
    snapshot = read(release(profile=profile, **fields))
    assert (snapshot.config is not None) == (weight == 1)
    assert "hush" not in str((snapshot.config, snapshot.notes, snapshot.origin))


def test_no_timer_calls_an_address_from_the_config_map(read, capsys):
    args = {"watcherAddress": "http://127.0.0.1:1"}
    profile = {**enabling("TargetLoadPacking"), "pluginConfig": [{"name": "TargetLoadPacking", "args": args}]}
    read(release(profile=profile))
    assert simulate(["live", "-ndefault", "--play-timers"]) == 1
    assert "--play-timers: want --config" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"text": "a: ["}, "ConfigMap kube-system/berth:"),
        ({"text": ""}, "ConfigMap kube-system/berth"),
        ({"text": "[1]"}, "ConfigMap kube-system/berth"),
        ({"profiles": [{"plugins": {"bind": 3, "score": {"enabled": [{"name": "Own"}]}}}]}, "profiles[0].plugins.bind"),
        ({"percentageOfNodesToScore": 200}, "percentageOfNodesToScore"),
    ],
)
def test_an_invalid_file_is_reported_and_not_used(read, fields, reason):
    snapshot = read(release(**fields))
    assert snapshot.config is None
    assert snapshot.notes[0].startswith("The configuration of the Deployment kube-system/berth is not used: ")
    assert reason in snapshot.notes[0]


def test_an_invalid_flag_is_reported(read):
    assert '"--eviction-delay" flag' in read(release("berth", "--eviction-delay=soon")).notes[0]


def test_a_projected_volume_has_the_file_in_its_last_source(read):
    deployment, config_map = release()
    sources = [{"configMap": {"name": name}} for name in ("plugins", "berth", "data")]
    deployment["spec"]["template"]["spec"]["volumes"] = [{"name": "config", "projected": {"sources": sources}}]
    assert profiles_of(read([deployment, config_map, release("plugins")[1]])) == ["berth"]


@pytest.mark.parametrize(
    ("names", "wanted", "chosen"),
    [
        ("ab", "b", ["b"]),
        ("ab", "", None),
        ("ab", "default-scheduler", None),
        ("a", "default-scheduler", ["a"]),
        ("a", "other", None),
    ],
)
def test_the_scheduler_name_chooses_among_releases(read, names, wanted, chosen):
    snapshot = read([each for name in names for each in release(name)], f"--scheduler-name={wanted}")
    assert profiles_of(snapshot) == chosen
    assert any("--scheduler-name with a or b" in each for each in snapshot.notes) == (names == "ab" and not chosen)


def test_a_release_without_replicas_does_not_count(read):
    assert read(release(deployment={"spec": {"replicas": 0}})).config is None


@BOTH
@pytest.mark.parametrize(("holder", "is_used"), [("berth-0_1", True), ("", True), ("master_1", False)])
def test_a_replacement_counts_unless_kube_scheduler_has_the_lease(read, is_live, holder, is_used):
    contact = {"holder": "berth-0_1", "port": 1, "certificateSha256": "", "schedulerNames": ["default-scheduler"]}
    meta = {"annotations": {CONTACT_ANNOTATION: json.dumps(contact)}}
    fields = {"namespace": "kube-system", "metadata": meta, "spec": {"holderIdentity": holder}}
    lease = an_object("coordination.k8s.io/v1", "Lease", "kube-scheduler", **fields)
    replacement = release("default-scheduler", leaderElection={})
    assert (read([*replacement, lease], "--no-leader", is_live=is_live).config is not None) == is_used
    assert profiles_of(read([*release(), lease], "--no-leader", is_live=is_live)) == ["berth"]


@pytest.mark.parametrize(
    ("replicas", "updated", "ready", "note"), [(2, 2, 2, ""), (3, 1, 2, "being rolled out"), (2, 2, 0, "No replica")]
)
def test_the_state_of_the_deployment_is_noted(read, replicas, updated, ready, note):
    status = {"replicas": replicas, "updatedReplicas": updated, "readyReplicas": ready}
    snapshot = read(release(deployment={"status": status}))
    assert profiles_of(snapshot) == ["berth"]
    assert [note in each for each in snapshot.notes] == [True] * bool(note)


@pytest.mark.parametrize(("forbidden", "requests"), [("kube-system/deployments", 1), ("/configmaps/", 3)])
def test_a_user_who_may_not_read_them_notices_nothing(read, forbidden, requests):
    snapshot = read(release(), "--no-leader", forbidden=forbidden)
    assert (snapshot.config, snapshot.notes, snapshot.origin) == (None, (), "the API server")
    assert sum("kube-system" in path for path in read.api.paths) == requests


@pytest.mark.parametrize(("flags", "is_noted"), [((), True), (("--config=default",), False)])
def test_a_count_of_nodes_says_that_it_follows_the_deployment(flags, is_noted, capsys):
    assert size([str(MANIFESTS), "--node=cpu=8,memory=32Gi", *flags]) == 0
    assert ("To ignore them, add --config default." in capsys.readouterr().out) == is_noted
