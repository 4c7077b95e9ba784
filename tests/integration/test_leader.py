"""Questions reach the leader through a real API server: its port forwarding, its tokens, and the chart's roles."""

import asyncio
import hashlib
import json
import socket
import ssl
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, redirect_stdout
from dataclasses import dataclass
from importlib import import_module
from io import StringIO
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import msgspec
import pytest
import trustme
import yaml
from e2e import helm
from e2e.helm import CHART
from msgspec.structs import replace
from playwright.async_api import Browser, Page, expect
from testkit.browser import berth_ui, chromium, opened
from testkit.fakes.http_api import FakeServer
from testkit.fakes.proxies import FakeProxy
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.live.placeholder_scenes import a_placeholder
from testkit.live.scene import Scene
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane, free_ports
from testkit.servers.kubelet import forwarding_kubelet

from berth.api.json_objects import JsonObject, replaced
from berth.cli.commands.dump import dump
from berth.cli.commands.explain import explain
from berth.cli.commands.queues import queues
from berth.cli.commands.ui import ui
from berth.kube.caller_tokens import POLICY_MESSAGE, UserInfo, audiences_of
from berth.kube.credentials import CredentialKeeper, Kubeconfig
from berth.kube.leases import CONTACT_ANNOTATION, Contact
from berth.kube.port_forward import get_from_pod
from berth.kube.session import ApiSession
from berth.simulated.sandbox.certificates import make_identity
from berth.simulated.sandbox.clock_and_random import utc_now
from berth.tools.records.lines import ManifestLine, QueuedLine
from berth.tools.records.point_in_time import moment_of
from berth.tools.records.recording_files import RecordingFile
from berth.tools.sources.leader import NoLeaderError, find_leader

pytestmark = pytest.mark.real

HOST = socket.gethostname().lower()
RBAC = "rbac.authorization.k8s.io"
TOKENS = "/api/v1/namespaces/berth/serviceaccounts/berth-caller/token"
BINDING = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/berth.berth.caller"
CLIENTS = trustme.CA()
OWN_PODS = {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}
LISTS = {"apiGroups": [""], "resources": ["pods", "nodes"], "verbs": ["list"]}
RIGHTS: dict[str, dict[str, list[JsonObject]]] = {  # by user and namespace, beside those from the chart
    "developer": {"default": [OWN_PODS], "": [{"nonResourceURLs": ["/dump", "/ui/*"], "verbs": ["get"]}]},
    "neighbour": {"default": [OWN_PODS], "secret-team": [LISTS]},
    "lister": {"": [OWN_PODS, LISTS, {"nonResourceURLs": ["/dump", "/configz"], "verbs": ["get"]}]},
    "viewer": {"": [LISTS, {"nonResourceURLs": ["/ui/*", "/dump", "/configz"], "verbs": ["get"]}]},
    "outsider": {"": [OWN_PODS, LISTS, {"apiGroups": ["*"], "resources": ["leases"], "verbs": ["list"]}]},
}
RIGHTS["token-only"] = {
    **RIGHTS["outsider"],
    "berth": [{"apiGroups": [""], "resources": ["serviceaccounts/token"], "verbs": ["create"]}],
}


@dataclass
class Installed:
    """Berth in the namespace ``berth``, with the profile ``second``."""

    plane: ControlPlane
    forwarded: list[str]

    def why(self, user: str | Path, *flags: str, pod: str = "indexer") -> Any:
        kubeconfig = self.plane.kubeconfig_for(user) if isinstance(user, str) else user
        with redirect_stdout(StringIO()) as output:
            assert explain([pod, f"--kubeconfig={kubeconfig}", "-ojson", "--leader-namespace=berth", *flags]) == 0
        return json.loads(output.getvalue())

    async def get(self, user: str, path: str, **contact: Any) -> bytes:
        keeper = await CredentialKeeper.open(Kubeconfig(str(self.plane.kubeconfig_for(user))))
        async with ApiSession(keeper) as session:
            leader = await find_leader(session, "berth")
            return await replace(leader, contact=replace(leader.contact, **contact)).get(path)

    async def status_for(self, token: str) -> int:
        """Send the real leader any token, as an impostor with access to its port could."""
        keeper = await CredentialKeeper.open(Kubeconfig(str(self.plane.admin_kubeconfig)))
        async with ApiSession(keeper) as session:
            contact = (await find_leader(session, "berth")).contact
            pod = f"/api/v1/namespaces/berth/pods/{HOST}"
            return (await get_from_pod(session, pod, contact.port, contact.certificate_sha256, "/queues", token)).status

    def digest(self) -> str:
        lease = self.plane.client().get("/apis/coordination.k8s.io/v1/namespaces/berth/leases/berth")
        return json.loads(lease["metadata"]["annotations"][CONTACT_ANNOTATION])["certificateSha256"]

    def kubeconfig_with(self, user: JsonObject, folder: Path) -> Path:
        config = yaml.safe_load(self.plane.admin_kubeconfig.read_text())
        config["users"][0]["user"] = user
        (folder / "kubeconfig").write_text(json.dumps(config))
        return folder / "kubeconfig"


def token_or_refusal(api: ApiClient, audiences: list[str], lifetime_s: int = 600, path: str = TOKENS) -> str:
    try:
        return api.post(path, {"spec": {"audiences": audiences, "expirationSeconds": lifetime_s}})["status"]["token"]
    except ApiError as error:
        return error.message


def has_policy(plane: ControlPlane) -> bool:
    return POLICY_MESSAGE in token_or_refusal(plane.client(), [])


def an_account(namespace: str, name: str) -> JsonObject:
    return {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": namespace}}


def moved(obj: JsonObject, namespace: str) -> JsonObject:
    return replaced(obj, ("metadata", "namespace"), namespace)


def roles() -> Iterator[JsonObject]:
    subjects = '--set-json=rbac.explainers=[{"kind": "Group", "name": "explainers"}]'
    templates = (f"--show-only=templates/{name}.yaml" for name in ("caller", "explainers"))
    yield from yaml.safe_load_all(helm.render(CHART, "berth", "berth", subjects, *templates))
    for user, by_namespace in RIGHTS.items():
        for namespace, rules in by_namespace.items():
            kind = "Role" if namespace else "ClusterRole"
            head = {"apiVersion": f"{RBAC}/v1", "metadata": {"name": user, "namespace": namespace}}
            yield {**head, "kind": kind, "rules": rules}
            binding = {"roleRef": {"kind": kind, "name": user}, "subjects": [{"kind": "User", "name": user}]}
            yield {**head, "kind": f"{kind}Binding", **binding}


@pytest.fixture(scope="module")
def installed(envtest_assets: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Installed]:
    folder = tmp_path_factory.mktemp("leader")
    forwarded = list[str]()
    CLIENTS.cert_pem.write_to_path(folder / "clients.crt")
    plane = ControlPlane(envtest_assets, apiserver_flags=[f"--client-ca-file={folder / 'clients.crt'}"])
    for user in RIGHTS:
        plane.add_user(user, [] if user in ("outsider", "token-only") else ["explainers"])
    with plane, forwarding_kubelet("secret-master", forwarded) as master:
        scene = Scene(RealCluster(plane), folder)
        for name in ("berth", "secret-team"):
            scene.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        scene.create(*roles(), master, a_node("secret-node"), moved(a_pod(HOST, nodeName="secret-master"), "berth"))
        scene.create(moved(a_pod("secret-pod", cpu="3", host_port=9100, nodeName="secret-node"), "secret-team"))
        scene.create(a_pod("indexer", cpu="2", schedulerName="second"), a_pod("plain", cpu="3"))
        scene.create(a_pod("exporter", host_port=9100, nodeSelector={"kubernetes.io/os": "x"}, schedulerName="second"))
        scene.api.patch("/api/v1/nodes/secret-node", {"metadata": {"labels": {"kubernetes.io/os": "x"}}})
        election = {"resourceNamespace": "berth", "resourceName": "berth", "leaseDuration": "5m", "renewDeadline": "4m"}
        scene.start_scheduler(
            "--ui",
            "--bind-address=127.0.0.1",
            f"--secure-port={free_ports(1)[0]}",
            *(f"--{each}-kubeconfig={plane.admin_kubeconfig}" for each in ("authentication", "authorization")),
            config={"leaderElection": election, "profiles": [{"schedulerName": "second"}]},
        )
        try:
            for name in ("indexer", "exporter"):
                scene.unschedulable(name, "0/2")
            scene.until("the policy is in force", lambda: has_policy(plane))
            yield Installed(plane, forwarded)
        finally:
            scene.close()


@pytest.mark.parametrize("scheme", ["http", "socks5"])
async def test_the_leader_is_asked_through_a_proxy(installed: Installed, scheme: str) -> None:
    token = installed.plane.token_of("admin")
    async with FakeProxy(scheme).running() as proxy:
        found = await asyncio.to_thread(installed.why, "outsider", f"--token={token}", f"--proxy-url={proxy.url()}")
    assert found["source"].startswith(f"the leader berth/{HOST}; ")
    assert proxy.targets
    assert token.encode() not in proxy.read


def test_a_token_gets_the_queue_from_the_leader_and_remedies_from_a_copy(installed: Installed) -> None:
    found = installed.why("admin")
    assert found["source"].startswith(f"the leader berth/{HOST}; ")
    assert found["queue"]["place"] == "unschedulable"
    assert {"request", "node"} <= {each["kind"] for each in found["repairs"]}


def test_a_developer_learns_from_the_leader_of_a_recovery_reservation(installed: Installed, tmp_path: Path) -> None:
    scene = Scene(RealCluster(installed.plane), tmp_path)
    node = a_node("secret-spare", taints=[a_taint("spare")])
    placeholder = a_placeholder("secret-team/secret-job", "secret-spare", namespace="berth", exists=False)
    scene.create(node, placeholder, a_pod("rival", cpu="3", tolerations=[{"key": "spare"}]))
    try:
        scene.api.patch(f"{object_path(placeholder)}/status", {"status": placeholder["status"]})
        scene.api.patch(object_path(node), {"spec": node["spec"]})  # without the taint of new nodes
        hidden, neighbour, named = (installed.why(user, pod="rival") for user in ("developer", "neighbour", "admin"))
    finally:
        for each in (placeholder, node, a_pod("rival")):
            scene.api.delete(object_path(each))
    assert hidden["cause"] == "It would fit on 1 node, but Berth has reserved those resources for another team's pod."
    assert "secret" not in json.dumps(hidden)
    assert (
        neighbour["cause"]
        == "It would fit on 1 node, but Berth has reserved those resources for secret-team/secret-job."
    )
    assert (
        named["cause"]
        == "It would fit on secret-spare, but Berth has reserved those resources for secret-team/secret-job."
    )


def read_json(url: str) -> Any:
    with urlopen(url) as answer:  # noqa: S310 - loopback
        return json.load(answer)


def test_berth_ui_shows_the_leaders_state_and_remedies_from_a_copy(installed: Installed) -> None:
    with berth_ui(f"--kubeconfig={installed.plane.admin_kubeconfig}", "--leader-namespace=berth") as url:
        assert "default/indexer" in {each["pod"] for each in read_json(f"{url}state")["decisions"]}
        assert [each["pod"] for each in read_json(f"{url}node?name=secret-node")] == ["secret-team/secret-pod"]
        found = read_json(f"{url}repairs?key=default/indexer")["explanation"]
    assert found["queue"]["place"] == "unschedulable"
    assert "node" in {each["kind"] for each in found["repairs"]}


@pytest.fixture
async def browser() -> AsyncIterator[Browser]:
    async with chromium() as started:
        yield started


@pytest.mark.any_version
async def test_the_page_in_a_browser_shows_each_user_what_that_user_may_see(
    installed: Installed, browser: Browser, tmp_path: Path
) -> None:
    @asynccontextmanager
    async def page_of(user: str) -> AsyncIterator[Page]:
        flags = f"--kubeconfig={installed.plane.kubeconfig_for(user)}", "--leader-namespace=berth"
        with ExitStack() as stack:
            url = await asyncio.to_thread(stack.enter_context, berth_ui(*flags))  # the server runs its own event loop
            async with opened(browser, url) as page:
                yield page

    scene = Scene(RealCluster(installed.plane), tmp_path)
    async with page_of("viewer") as page:
        await expect(page.locator("#source")).to_contain_text("the leader; ")
        await expect(page.locator("#age")).to_contain_text("updated")
        await expect(page.locator("#totals")).to_contain_text(f"{len(scene.pending())} pods wait")
        scene.create(a_pod("visitor", cpu="50", schedulerName="second"))
        try:
            await expect(page.locator("#causes")).to_contain_text("visitor")
            await page.fill("#find", "pod/visitor")
            await page.keyboard.press("Enter")
            await expect(page.locator(".repairs")).to_contain_text("lower the CPU request from 50")
        finally:
            scene.delete_pod("visitor")
        await expect(page.locator("#details .tag")).to_have_text("gone")
    async with page_of("lister") as page:
        await expect(page.locator("#source")).to_contain_text('User "lister" cannot get path')
        await expect(page.locator("#totals")).to_contain_text(f"{len(scene.pending())} pods wait")


@pytest.mark.parametrize("user", ["developer", "neighbour"])
def test_berth_ui_tells_a_tenant_the_missing_permission(
    installed: Installed, user: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert ui([f"--kubeconfig={installed.plane.kubeconfig_for(user)}", "--leader-namespace=berth"]) == 1
    output = "".join(capsys.readouterr())
    assert "permission to list all nodes and all pods is needed" in output
    assert "secret" not in output


def test_without_the_right_to_the_page_berth_ui_reads_the_lists(installed: Installed) -> None:
    with berth_ui(f"--kubeconfig={installed.plane.kubeconfig_for('lister')}", "--leader-namespace=berth") as url:
        state = read_json(f"{url}state")
    assert "cannot get path" in state["source"]
    assert (state["isLive"], state["waiting"]) == (True, 3)
    assert 0 < state["ageS"] < state["renewedAtAgeS"]


async def test_the_page_needs_the_rights_to_its_content(installed: Installed) -> None:
    with pytest.raises(NoLeaderError, match="cannot list nodes, pods"):
        await installed.get("developer", "/ui/state")


def test_a_client_certificate_works(installed: Installed, tmp_path: Path) -> None:
    issued = CLIENTS.issue_cert("a.example", common_name="developer", organization_name="explainers")
    issued.private_key_and_cert_chain_pem.write_to_path(pair := str(tmp_path / "pair.pem"))
    assert "queue" in installed.why(
        installed.kubeconfig_with({"client-certificate": pair, "client-key": pair}, tmp_path)
    )


def test_a_dump_has_the_leaders_queue_and_the_objects_of_simulations(installed: Installed, tmp_path: Path) -> None:
    flags = f"--kubeconfig={installed.plane.admin_kubeconfig}", "--leader-namespace=berth"
    assert dump([*flags, "-o", str(tmp_path / "dump")]) == 0
    lines = [line for _, line in RecordingFile(str(tmp_path / "dump")).lines()]
    assert any(isinstance(each, QueuedLine) and each.attempts for each in lines)
    assert any(isinstance(each, ManifestLine) for each in lines)


def test_an_exec_plugin_works_and_runs_once(installed: Installed, tmp_path: Path) -> None:
    version = {"apiVersion": "client.authentication.k8s.io/v1"}
    answer = json.dumps({**version, "kind": "ExecCredential", "status": {"token": installed.plane.token_of("admin")}})
    script = f"echo run >>{tmp_path}/runs; echo '{answer}'"
    plugin = {**version, "command": "sh", "args": ["-c", script], "interactiveMode": "Never"}
    assert "queue" in installed.why(installed.kubeconfig_with({"exec": plugin}, tmp_path))
    assert (tmp_path / "runs").read_text() == "run\n"


def test_a_developer_gets_remedies_of_the_pod_and_no_names_of_others(installed: Installed) -> None:
    indexer = installed.why("developer")
    exporter = installed.why("developer", pod="exporter")
    assert [(each["kind"], each["fails"]) for each in indexer["repairs"]] == [("request", 1001)]
    assert "another team's pod" in exporter["summary"]
    assert "secret" not in json.dumps([indexer, exporter])
    assert "secret-team/secret-pod" in installed.why("neighbour", pod="exporter")["summary"]


@pytest.mark.parametrize(
    ("name", "code", "text"),
    [("deploy/indexer", 1, "ask about it by its name"), ("plain", 0, "the nodes were not checked")],
)
def test_a_developer_is_told_what_can_be_asked(
    installed: Installed, name: str, code: int, text: str, capsys: pytest.CaptureFixture[str]
) -> None:
    kubeconfig = installed.plane.kubeconfig_for("developer")
    assert explain([name, f"--kubeconfig={kubeconfig}", "--leader-namespace=berth"]) == code
    assert text in "".join(capsys.readouterr())


def test_the_leader_shows_the_queues_only_to_those_who_may_list_all_pods(
    installed: Installed, capsys: pytest.CaptureFixture[str]
) -> None:
    assert queues([f"--kubeconfig={installed.plane.kubeconfig_for('lister')}", "--leader-namespace=berth"]) == 0
    assert capsys.readouterr().out.endswith(f"enables CapacityScheduling.\nSource      the leader berth/{HOST}\n")
    assert queues([f"--kubeconfig={installed.plane.kubeconfig_for('outsider')}"]) == 1
    assert "you may not list elasticquotas and queues" in capsys.readouterr().err
    with pytest.raises(NoLeaderError, match="cannot list pods in the whole cluster"):
        asyncio.run(installed.get("developer", "/queues"))


def test_a_copy_has_the_leaders_profile_beside_the_default_one(installed: Installed) -> None:
    causes = installed.why("admin", pod="-A")["causes"]
    assert [bool(each["example"].get("nodes")) for each in causes] == [True] * 3
    assert "may take the freed resources first" in installed.why("admin", "--time=5m", pod="plain")["searched"]


@pytest.mark.parametrize(
    ("user", "flags", "reason"),
    [
        ("outsider", [], "you may not create tokens of the service account berth/berth-caller"),
        ("token-only", [], "you may not get and create pods/portforward in berth"),
        ("lister", ["--leader-namespace=default"], "you may not list leases in default"),
        ("admin", ["--leader-namespace=kube-system"], 'no Berth with the profile "second" holds a Lease'),
        ("admin", ["--no-leader"], "the API server; "),
    ],
)
def test_the_lists_answer_and_say_why(installed: Installed, user: str, flags: list[str], reason: str) -> None:
    installed.forwarded.clear()
    assert reason in installed.why(user, *flags)["source"]
    assert installed.forwarded == []


@pytest.mark.parametrize("host", [HOST, f"../../berth/pods/{HOST}"])
def test_a_planted_lease_cannot_lead_out_of_its_namespace(installed: Installed, host: str) -> None:
    api = installed.plane.client()
    (real,) = api.items("/apis/coordination.k8s.io/v1/namespaces/berth/leases")
    meta = {"name": "second", "namespace": "kube-system", "annotations": real["metadata"]["annotations"]}
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": meta, "spec": real["spec"]}
    api.create(json.loads(json.dumps(lease).replace(f"{socket.gethostname()}_", f"{host}_")))
    account = api.create(an_account("kube-system", "second-caller"))
    installed.forwarded.clear()
    source = installed.why("admin", "--leader-namespace=kube-system")["source"]
    for each in (lease, account):
        api.delete(object_path(each))
    assert ("there is no pod kube-system/" if host == HOST else "no Berth") in source
    assert installed.forwarded == []


@asynccontextmanager
async def an_impostor(installed: Installed, *, has_account: bool) -> AsyncIterator[FakeServer]:
    """A server that is not Berth, with a pod and a Lease in kube-system. No policy guards the Lease's account."""
    identity = make_identity(utc_now())
    digest = hashlib.sha256(ssl.PEM_cert_to_DER_cert(identity.certificate_pem.decode())).hexdigest()
    (port,) = free_ports(1)
    contact = Contact("impostor_1", port, digest, ("second", "default-scheduler"))
    annotations = {CONTACT_ANNOTATION: msgspec.json.encode(contact).decode()}
    metadata = {"name": "other", "namespace": "kube-system", "annotations": annotations}
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata}
    objects = [
        {**lease, "spec": {"holderIdentity": contact.holder}},
        moved(a_pod("impostor", cpu="0", nodeName="secret-master", terminationGracePeriodSeconds=0), "kube-system"),
        *([an_account("kube-system", "other-caller")] if has_account else []),
    ]
    api = installed.plane.client()
    with ExitStack() as created:
        for each in objects:
            created.callback(api.delete, object_path(api.create(each)))
        async with FakeServer().running(identity.ssl_context(), port) as server:
            yield server


def run_command(words: list[str]) -> str:
    """Return the output of a command that must succeed, or the page's state for `berth ui`."""
    name, *arguments = words
    if name == "ui":
        with berth_ui(*arguments) as url:
            return read_json(f"{url}state")["source"]
    with redirect_stdout(StringIO()) as output:
        assert getattr(import_module(f"berth.cli.commands.{name}"), name)(arguments) == 0
    return output.getvalue()


@pytest.mark.parametrize(
    "command", ["explain indexer", "explain -A", "jobs -A", "queues", "simulate live", "ui", "dump -o dump"]
)
async def test_an_impostor_gets_nothing_that_the_api_server_or_the_leader_accepts(
    installed: Installed, command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    async with an_impostor(installed, has_account=True) as server:
        await asyncio.to_thread(run_command, [*command.split(), f"--kubeconfig={installed.plane.admin_kubeconfig}"])
        assert server.seen
        assert installed.plane.token_of("admin") not in repr(server.seen)
        for token in {each.headers["Authorization"].removeprefix("Bearer ") for each in server.seen}:
            with pytest.raises(ApiError) as refusal:
                ApiClient(installed.plane.server, token, ca_file=installed.plane.ca_file).get("/api")
            assert (refusal.value.status, await installed.status_for(token)) == (401, 401)


async def test_in_a_cluster_without_berth_an_impostor_gets_no_request(installed: Installed) -> None:
    async with an_impostor(installed, has_account=False) as server:
        found = await asyncio.to_thread(installed.why, "admin", "--leader-namespace=kube-system")
    assert "(without the leader: there is no service account kube-system/other-caller; " in found["source"]
    assert server.seen == []


async def test_with_a_certificate_and_a_token_an_impostor_gets_no_token(installed: Installed, tmp_path: Path) -> None:
    issued = CLIENTS.issue_cert("a.example", common_name="root", organization_name="system:masters")
    issued.private_key_and_cert_chain_pem.write_to_path(pair := str(tmp_path / "pair.pem"))
    user = {"client-certificate": pair, "client-key": pair, "token": installed.plane.token_of("admin")}
    kubeconfig = installed.kubeconfig_with(user, tmp_path)
    async with an_impostor(installed, has_account=True) as server:
        await asyncio.to_thread(installed.why, kubeconfig, "--leader-namespace=kube-system")
    assert {each.headers.get("Authorization") for each in server.seen} == {None}
    assert "secret-pod" in (await asyncio.to_thread(installed.why, kubeconfig, pod="exporter"))["summary"]
    flags = "--as=developer", "--as-group=explainers"
    as_developer = await asyncio.to_thread(installed.why, kubeconfig, *flags, pod="exporter")
    assert as_developer["source"].startswith("the leader")
    assert "secret" not in json.dumps(as_developer)


def own_user(api: ApiClient) -> UserInfo:
    review = api.post("/apis/authentication.k8s.io/v1/selfsubjectreviews", {})
    return msgspec.convert(review["status"]["userInfo"], UserInfo)


async def test_the_leader_accepts_only_tokens_for_its_certificate_and_of_its_account(installed: Installed) -> None:
    api = installed.plane.client()
    own, foreign = (audiences_of(digest, own_user(api)) for digest in (installed.digest(), "0" * 64))
    account = api.create(an_account("default", "berth-caller"))
    of_tenant = token_or_refusal(api, own, path=f"{object_path(account)}/token")
    tokens = token_or_refusal(api, own), token_or_refusal(api, foreign), of_tenant
    assert [token.count(".") for token in tokens] == [2] * 3
    assert [await installed.status_for(token) for token in tokens] == [200, 401, 401]
    api.delete(object_path(account))


def test_an_explainer_gets_a_token_only_for_a_leader_and_in_their_own_name(installed: Installed) -> None:
    api = installed.plane.client("developer")
    own = audiences_of("digest", own_user(api))
    assert POLICY_MESSAGE not in token_or_refusal(api, own)
    issuer = "https://kubernetes.default.svc"
    added = issuer, "user:admin", "group:system:masters", "uid:other", "extra:scopes all", "berth.dev/leader/other"
    forged = [[], [issuer, *own[1:]], *([*own, each] for each in added)]
    forged += [[each for each in own if each != left_out] for left_out in own]
    assert [each for each in forged if POLICY_MESSAGE not in token_or_refusal(api, each)] == []
    assert POLICY_MESSAGE in token_or_refusal(api, own, lifetime_s=601)
    other_account = TOKENS.replace("berth-caller", "berth")
    assert "cannot create resource" in token_or_refusal(api, own, path=other_account)


def test_a_user_with_extra_fields_must_name_all_of_them(installed: Installed, tmp_path: Path) -> None:
    """The token of a service account has such a field, as the tokens of most cloud providers do."""
    admin = installed.plane.client()
    account = admin.create(an_account("default", "robot"))
    subjects = [{"kind": "ServiceAccount", **an_account("default", "robot")["metadata"]}]
    binding = {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "robot"}}
    admin.create({**binding, "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}, "subjects": subjects})
    token = token_or_refusal(admin, [], path=f"{object_path(account)}/token")
    api = ApiClient(installed.plane.server, token, ca_file=installed.plane.ca_file)
    *without_extra, extra = audiences_of("digest", own_user(api))
    assert extra.startswith("extra:")
    assert POLICY_MESSAGE in token_or_refusal(api, without_extra)
    assert installed.why(installed.kubeconfig_with({"token": token}, tmp_path))["source"].startswith("the leader")


async def test_without_the_policy_the_leader_accepts_no_forged_token(installed: Installed, tmp_path: Path) -> None:
    scene = Scene(RealCluster(installed.plane), tmp_path)
    forged = audiences_of(installed.digest(), UserInfo("admin", groups=["system:masters"]))
    scene.api.patch(BINDING, {"spec": {"validationActions": ["Audit"]}})
    try:
        scene.until("the policy is lifted", lambda: not has_policy(installed.plane))
        short, long = (token_or_refusal(installed.plane.client("developer"), forged, each) for each in (600, 86400))
        assert (short.count("."), await installed.status_for(short)) == (2, 401)
    finally:
        scene.api.patch(BINDING, {"spec": {"validationActions": ["Deny"]}})
        scene.until("the policy is in force", lambda: has_policy(installed.plane))
    assert await installed.status_for(long) == 401


async def test_another_server_on_the_port_gets_no_request(installed: Installed) -> None:
    server = FakeServer()
    (port,) = free_ports(1)
    with pytest.raises(NoLeaderError, match="cannot be reached: connection refused"):
        await installed.get("admin", "/dump", port=port)
    async with server.running(make_identity(utc_now()).ssl_context(), port):
        with pytest.raises(NoLeaderError, match="another certificate"):
            await installed.get("admin", "/dump", port=port)
    assert server.seen == []


@pytest.mark.parametrize(
    ("user", "path", "refusal"),
    [
        ("developer", "/explain/secret-team/secret-pod", 'cannot get pods in the namespace "secret-team"'),
        ("developer", "/explain/secret-team/absent", 'cannot get pods in the namespace "secret-team"'),
        ("developer", "/explain/default/../secret-team/secret-pod", "no pending or running pod"),
        ("developer", "/explain//indexer", "want /explain/NAMESPACE/NAME"),
        ("neighbour", "/dump", 'cannot get path "/dump"'),
        ("developer", "/dump?only=header", 'cannot get path "/configz"'),
        ("lister", "/dump", "cannot list csidrivers, .*resourceclaims, .* in the whole cluster"),
    ],
)
async def test_a_page_needs_the_rights_to_its_content(installed: Installed, user: str, path: str, refusal: str) -> None:
    with pytest.raises(NoLeaderError, match=refusal):
        await installed.get(user, path)


async def test_a_dump_has_the_cluster(installed: Installed) -> None:
    manifests = moment_of(await installed.get("admin", "/dump"), "the dump").manifests
    assert {"indexer", "secret-pod", "secret-node"} <= {each["metadata"]["name"] for each in manifests}
