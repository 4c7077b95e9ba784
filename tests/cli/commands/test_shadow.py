"""`berth shadow` on the sandbox. The tests bind the pods, in place of kube-scheduler."""

import json
import select
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.servers.client import ApiClient

from berth.cli.commands import shadow as command
from berth.cli.main import main
from berth.kube.errors import ForbiddenError, GoneError
from berth.kube.reflector import Reflector
from berth.kube.session import ApiSession
from berth.simulated.sandbox.sandbox import SandboxOptions, SandboxProcess
from berth.tools.shadow.shadow import Shadow

PODS = "/api/v1/namespaces/default/pods"
PLUGINS = """
from pathlib import Path
from berth.v1 import Plugin, timer

class AvoidLarge(Plugin):
    def filter(self, pod, node):
        print("printed by the plugin")
        return "node(s) were large" if node.metadata.name == "large" else None

    async def pre_bind(self, pod, node_name):
        Path(__file__).with_name("pre_bind").touch()

    @timer(600)
    async def fetch(self):
        node = await self.api.get("/api/v1/nodes/large")
        try:
            await self.api.patch("/api/v1/nodes/large", {"metadata": {"labels": {"written": "yes"}}})
        except Exception as error:
            Path(__file__).with_name("timer").write_text(f"{node['metadata']['name']}: {error}")
"""


class Cluster:
    """Three nodes, of which Berth prefers `large`, and rejects `tainted`."""

    def __init__(self, api, kubeconfig):
        self.api = api
        self.flag = f"--kubeconfig={kubeconfig}"
        api.create(a_node("large", cpu="64", memory="64Gi"))
        api.create(a_node("small", cpu="16", memory="16Gi"))
        api.create(a_node("tainted", taints=[a_taint("gpu")]))

    def bind(self, *node_names):
        for number, node_name in enumerate(node_names):
            name = f"web-{number}"
            self.api.post(PODS, a_pod(name, cpu="1", memory="1Gi"))
            binding = {"metadata": {"name": name}, "target": {"kind": "Node", "name": node_name}}
            self.api.post(f"{PODS}/{name}/binding", {"apiVersion": "v1", "kind": "Binding", **binding})


@pytest.fixture(scope="module")
def sandbox(tmp_path_factory):
    kubeconfig = tmp_path_factory.mktemp("shadow") / "kubeconfig"
    with SandboxProcess(SandboxOptions(kubeconfig=kubeconfig)) as process:
        yield Cluster(ApiClient(process.endpoint.url, process.endpoint.token), kubeconfig)


@pytest.fixture
def cluster(sandbox):
    yield sandbox
    for pod in sandbox.api.items(PODS):
        sandbox.api.delete(f"{PODS}/{pod['metadata']['name']}")


@pytest.fixture
def run(cluster, capsys, monkeypatch):
    """Return a function that runs the command, binds pods, and sends *signals* once the bindings have arrived."""
    monkeypatch.setattr(command, "_IDLE_PAUSE_S", 0.005)
    monkeypatch.setattr(command, "freeze_first_lists", lambda: None)
    start = Shadow.start
    compare_next = Shadow.compare_next

    def run(node_names, *flags, signals=(signal.SIGINT,), until=lambda: True):
        unsent = list(signals)

        def started(shadow, now_s):
            start(shadow, now_s)
            cluster.bind(*node_names)

        def comparing(shadow, now_s):
            while unsent and shadow.num_waiting == len(node_names) and until():
                signal.raise_signal(unsent.pop(0))
            return compare_next(shadow, now_s)

        monkeypatch.setattr(Shadow, "start", started)
        monkeypatch.setattr(Shadow, "compare_next", comparing)
        code = main(["shadow", cluster.flag, "--for=30s", *flags])
        return code, *capsys.readouterr()

    return run


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_compares_the_open_decisions_and_prints_the_report(run, number):
    before = signal.getsignal(number)
    code, out, err = run(["large", "large"], signals=[number])
    assert (code, out.splitlines()[0]) == (0, "Berth agrees with kube-scheduler in 2 of 2 decisions.")
    assert err == "Watching 3 nodes. Press Ctrl-C for the report.\n"
    assert signal.getsignal(number) == before


def test_a_second_signal_skips_the_open_decisions(run):
    code, out, err = run(["large"], signals=[signal.SIGINT, signal.SIGINT])
    assert (code, out) == (1, "")
    assert "no decision could be compared:\n  1 decision: This command was stopped before" in err


@pytest.mark.parametrize(
    ("node_names", "flags", "wanted"),
    [
        pytest.param(["small", "large"], [], 0, id="the default allows one difference"),
        pytest.param(["small", "small"], [], 3, id="the default allows no second difference"),
        pytest.param(["small"], ["--tolerance=0"], 3, id="0 allows no difference"),
        pytest.param(["small", "small"], ["--tolerance=100%"], 0, id="100 allows all other scores"),
        pytest.param(["tainted"], ["--tolerance=100"], 3, id="no tolerance allows an infeasible node"),
    ],
)
def test_exit_code(run, node_names, flags, wanted):
    assert run(node_names, *flags)[0] == wanted


def test_a_failed_run_says_why_beside_its_json(run):
    code, out, err = run(["small", "tainted"], "-o", "json")
    assert (code, json.loads(out)["total"]["differs"]) == (3, 2)
    assert err.splitlines()[1:] == [
        "Berth rejects the node of 1 binding, which no --tolerance allows.",
        "Berth differs in 2 of 2 decisions, and --tolerance allows 1.",
    ]


@pytest.mark.parametrize(("last_node", "wanted"), [("large", 1), ("tainted", 3)])
def test_many_undecided_decisions_fail_with_the_whole_report_unless_one_differs(run, tmp_path, last_node, wanted):
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "extenders": [{"urlPrefix": "http://127.0.0.1:1", "filterVerb": "filter"}],
    }
    (tmp_path / "config.yaml").write_text(json.dumps(config))
    code, out, err = run(["small"] * 10 + [last_node], f"--config={tmp_path}/config.yaml")
    why = "10 of 11 decisions are undecided, which can hide real differences."
    assert (code, out.splitlines()[1]) == (wanted, f"The run is inconclusive: {why}")
    assert "This command watched 3 nodes" in out
    assert (f"Error: the run is inconclusive: {why}" in err) == (wanted == 1)


def test_json_has_the_fields_of_the_schema(run):
    _, out, _ = run(["large", "tainted"], "-o", "json")
    report = json.loads(out)
    schema = json.loads((Path(__file__).parents[3] / "docs/reference/output.schema.json").read_text())
    assert set(report) == set(schema["$defs"]["ShadowReport"]["required"])
    assert (report["version"], report["nodes"], report["decisions"]["binding"]["same"]) == (1, 3, 1)
    assert [(it["verdict"], it["reason"], it["subject"]) for it in report["causes"]] == [
        ("differs", "InfeasibleNode", "TaintToleration")
    ]


def test_without_a_decision_the_command_says_why_and_fails(run):
    code, out, err = run([], "--for=10ms", signals=[])
    assert (code, out) == (1, "")
    assert "Error: no pod was bound or rejected in 0 s; watch for longer with --for" in err


def test_decisions_that_arrive_in_a_relist_are_undecided(run, cluster, monkeypatch):
    cluster.api.post(PODS, a_pod("listed"))
    watch = Reflector._watch
    failed = []
    started = []

    async def expiring(reflector):
        if reflector._resource.path.endswith("/pods") and not failed:
            failed.append(True)
            while not started:
                await reflector._clock.sleep(0.001)
            raise GoneError(410, "Expired", "too old")
        return await watch(reflector)

    monkeypatch.setattr(Reflector, "_watch", expiring)
    monkeypatch.setattr("berth.kube.reflector._BACKOFF_FIRST_S", 0.001)
    monkeypatch.setattr(Cluster, "bind", lambda cluster, *_: started.append(_bind_listed(cluster)))
    code, _, err = run(["tainted"])
    assert code == 1
    assert "1 decision: A watch was interrupted around that time." in err
    assert "Interrupted 1 time: the watch of pods, with '" in err
    assert "too old" in err


def _bind_listed(cluster):
    cluster.api.post(f"{PODS}/listed/binding", {"metadata": {"name": "listed"}, "target": {"name": "tainted"}})


@pytest.mark.parametrize("verb", ["request", "stream"], ids=["list", "watch"])
def test_missing_permissions_are_all_named_at_once(run, monkeypatch, verb):
    send = getattr(ApiSession, verb)

    def forbidding(session, *arguments, **options):
        if any("/replicasets?" in str(each) or "/nodes?" in str(each) for each in arguments):
            raise ForbiddenError(403, "Forbidden", "no")
        return send(session, *arguments, **options)

    monkeypatch.setattr(ApiSession, verb, forbidding)
    wanted = "Error: permission to list and watch in all namespaces is needed for: nodes, replicasets.apps\n"
    assert run([]) == (1, "", wanted)


@pytest.mark.parametrize("plays_timers", [False, True], ids=["without timers", "with timers"])
def test_a_second_configuration_is_previewed_without_writes_or_extenders(run, tmp_path, monkeypatch, plays_timers):
    (tmp_path / "plugins").mkdir()
    (tmp_path / "plugins/avoid.py").write_text(PLUGINS)
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"schedulerName": "berth", "plugins": {"multiPoint": {"enabled": [{"name": "AvoidLarge"}]}}}],
        "extenders": [{"urlPrefix": "http://127.0.0.1:EXTENDER", "filterVerb": "filter"}],
    }
    methods = set()
    request = ApiSession.request

    def recording(session, method, *arguments, **options):
        methods.add(method)
        return request(session, method, *arguments, **options)

    monkeypatch.setattr(ApiSession, "request", recording)
    timer = tmp_path / "plugins/timer"
    flags = ["--config=default", f"--config={tmp_path}/new.yaml", f"--plugin-dir={tmp_path}/plugins"]
    with socket.create_server(("127.0.0.1", 0)) as extender:
        (tmp_path / "new.yaml").write_text(json.dumps(config).replace("EXTENDER", str(extender.getsockname()[1])))
        code, out, err = run(
            ["large"], *flags, *["--play-timers"] * plays_timers, until=lambda: not plays_timers or timer.exists()
        )
        assert select.select([extender], [], [], 0)[0] == []
    assert code == 0
    assert "The second configuration changes 1 of 1 decision.\n  1 decision: The pod would go to another node.\n" in out
    assert "Example: default/web-0: small instead of large\n" in out
    assert "Extenders. Berth can call them, but this command does not." in out
    assert "printed by the plugin" in err
    assert "printed by the plugin" not in out
    assert methods == {"GET"}
    assert not (tmp_path / "plugins/pre_bind").exists()
    assert ("The timers of AvoidLarge did not run" in out) != plays_timers
    assert timer.exists() == plays_timers
    if plays_timers:
        assert timer.read_text().startswith("large: ")
        assert "PATCH /api/v1/nodes/large: berth shadow lets plugins only read" in timer.read_text()


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--for=soon", "--for: want a duration such as 30s or 5m, got 'soon'"),
        ("--for=0", "--for: want a duration above 0, got '0'"),
        ("--delay=-1s", "--delay: must not be negative, got '-1s'"),
        ("--tolerance=101", "--tolerance: want a percentage from 0 to 100, got '101'"),
        ("--tolerance=nan", "--tolerance: want a percentage from 0 to 100, got 'nan'"),
        ("--tolerance=few", "--tolerance: want a percentage from 0 to 100, got 'few'"),
        ("--config=a --config=b --config=c", "--config: want at most 2 configurations, got 3"),
    ],
)
def test_bad_flags(tmp_path, capsys, flags, message):
    with pytest.raises(SystemExit, match="2"):
        main(["shadow", f"--kubeconfig={tmp_path}/none", *flags.split()])
    assert message in capsys.readouterr().err


@pytest.mark.slow
def test_the_list_of_commands_imports_neither_numpy_nor_the_core():
    script = "import sys; from berth.cli.main import main; main(['--help']); print(*sys.modules)"
    words = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout.split()
    assert "shadow" in words
    assert {"numpy", "berth.core"}.isdisjoint(words)
