"""kubectl's connection flags: what they change in a kubeconfig, and that the real kubectl logs in as the same user."""

import asyncio
import base64
import json
import os
import ssl
import subprocess
from argparse import ArgumentParser
from pathlib import Path

import pytest
import trustme
from testkit.fakes.proxies import FakeProxy
from testkit.servers.controlplane import ControlPlane

from berth.cli.flags.connection_flags import connection_of
from berth.cli.flags.shared_flags import add_cluster_options
from berth.kube.credentials import SERVICE_ACCOUNT_CA, SERVICE_ACCOUNT_TOKEN, load_credentials
from berth.kube.errors import CredentialsError, KubeError

AUTHORITY = trustme.CA()


def flags(line):
    parser = ArgumentParser()
    parser.add_argument("pod", nargs="?")
    add_cluster_options(parser)
    return parser.parse_args(line.split())


def b64(text):
    return base64.b64encode(text.encode()).decode()


def write_kubeconfig(clusters, users):
    """The first of each is that of the current context."""
    context = {"cluster": next(iter(clusters)), "user": next(iter(users))}
    config = {
        "current-context": "here",
        "contexts": [{"name": "here", "context": context}],
        "clusters": [{"name": name, "cluster": each} for name, each in clusters.items()],
        "users": [{"name": name, "user": each} for name, each in users.items()],
    }
    Path("kube/config").write_text(json.dumps(config))


@pytest.fixture(autouse=True)
def _at_home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(["empty", "kube/config"]))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    Path("kube").mkdir()
    Path("empty").touch()


CHANGES = {
    "": {"server": "https://a", "authorization": "Bearer filed", "tls_server_name": "n", "accepts_gzip": True},
    "--cluster b --user b": {"server": "https://b", "authorization": "Bearer b", "verify": False},
    "-s HTTPS://c/": {"server": "https://c", "tls_server_name": "", "ca_pem": "ca"},
    "--token t": {"authorization": "Bearer t", "token_file": ""},
    "--user none --username u --password p": {"authorization": f"Basic {b64('u:p')}"},
    "--cluster b --certificate-authority pem": {"ca_pem": "of the flag", "verify": True},
    "--insecure-skip-tls-verify pod": {"ca_pem": "", "verify": False},
    "--insecure-skip-tls-verify=true": {"verify": False},
    "--insecure-skip-tls-verify=false": {"verify": True},
    "--client-certificate pem --client-key pem": {"cert_pem": "of the flag", "key_pem": "of the flag"},
    "--disable-compression": {"accepts_gzip": False},
    "--cluster b": {"accepts_gzip": False},
    "--proxy-url socks5://p --tls-server-name m": {"proxy": "socks5://p", "tls_server_name": "m"},
    "--user b --as-uid 7 --as-user-extra k=a=b": {
        "impersonation": (("Impersonate-User", "jane"), ("Impersonate-Uid", "7"), ("Impersonate-Extra-k", "a=b"))
    },
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("line", "want"), CHANGES.items(), ids=CHANGES.keys())
async def test_flags_replace_fields_of_the_kubeconfig(tmp_path, line, want):
    (tmp_path / "pem").write_text("of the flag")
    (tmp_path / "kube/token").write_text("filed")
    clusters = {
        "a": {"server": "https://a", "certificate-authority-data": b64("ca"), "tls-server-name": "n"},
        "b": {"server": "https://b", "insecure-skip-tls-verify": True, "disable-compression": True},
    }
    pair = {"client-certificate-data": b64("cert"), "client-key-data": b64("key")}
    write_kubeconfig(clusters, {"a": {"tokenFile": "token", **pair}, "b": {"token": "b", "as": "jane"}, "none": {}})
    found = await load_credentials(connection_of(flags(line)).credential_source(is_attended=True))
    assert {name: getattr(found, name) for name in want} == want


@pytest.mark.parametrize(
    ("line", "want"),
    [
        ("--user x", "there is no user 'x'"),
        ("--cluster x", "there is no cluster 'x'"),
        ("--as-uid 7", "impersonation needs the field as, or the flag --as"),
        ("--client-certificate x", "client-certificate needs a client-key"),
        ("--server https://u:s3cret@a:port", r"server https://a:port: want https or http, then ://HOST\[:PORT\]$"),
    ],
)
async def test_the_error_for_a_wrong_flag(line, want):
    write_kubeconfig({"a": {"server": "https://a"}}, {"a": {}})
    with pytest.raises(CredentialsError, match=want):
        await load_credentials(connection_of(flags(line)).credential_source())


def test_in_a_pod_the_service_account_stands_in_but_never_for_another_server(monkeypatch):
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "1")
    monkeypatch.setenv("POD_NAMESPACE", "team")
    own, other = (
        connection_of(flags(line)).credential_source().read() for line in ("--as jane", "--server https://other")
    )
    assert (own.cluster.server, own.cluster.certificate_authority) == ("https://127.0.0.1:1", SERVICE_ACCOUNT_CA)
    assert (own.user.token_file, own.user.as_user) == (SERVICE_ACCOUNT_TOKEN, "jane")
    assert (other.cluster.server, other.user.token_file) == ("https://other", "")
    assert connection_of(flags("")).namespace() == "team"


@pytest.fixture(scope="module")
def plane(envtest_assets, tmp_path_factory):
    file = tmp_path_factory.mktemp("clients") / "ca.pem"
    AUTHORITY.cert_pem.write_to_path(file)
    with ControlPlane(envtest_assets, apiserver_flags=[f"--client-ca-file={file}"]) as started:
        yield started


LOGINS = {
    "": "admin",
    "--user exec": "admin",
    "--user broken --token {token}": "admin",
    "--token wrong": None,
    "--user broken": None,
    "--user broken --client-certificate me.pem --client-key me.pem": "me",
    "--as józef --as-group a --as-group b --as-uid 7 --as-user-extra x/y=1 --as-user-extra x/y=2": "józef",
    "--cluster bare": None,
    "--cluster bare --insecure-skip-tls-verify": "admin",
    "--cluster bare --certificate-authority ca.pem --disable-compression=true": "admin",
    "--tls-server-name wrong": None,
    "--tls-server-name kubernetes --request-timeout 1m --cache-dir cache": "admin",
    "--kubeconfig empty --server {server} --token {token} --certificate-authority ca.pem": "admin",
    "--proxy-url {http}": "admin",
    "--proxy-url {socks5}": "admin",
    "--proxy-url {https} --certificate-authority ca.pem": "admin",
    "--proxy-url {https}": None,
}


async def user_of_berth(line):
    try:
        async with connection_of(flags(line)).session() as session:
            review = b'{"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}'
            return user_in(await session.request("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", review))
    except KubeError:
        return None


def user_in(review):
    return json.loads(review)["status"]["userInfo"] if review else None


@pytest.mark.parametrize(("line", "name"), LOGINS.items(), ids=LOGINS.keys())
async def test_berth_logs_in_as_kubectl_does(plane, envtest_assets, tmp_path, line, name):
    token = plane.token_of("admin")
    version = "client.authentication.k8s.io/v1beta1"
    answer = json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": {"token": token}})
    users = {
        "token": {"token": token},
        "exec": {"exec": {"apiVersion": version, "command": "echo", "args": [answer]}},
        "broken": {"exec": {"apiVersion": version, "command": "false"}},
    }
    trusting = {"server": plane.server, "certificate-authority": str(plane.ca_file)}
    write_kubeconfig({"trusting": trusting, "bare": {"server": plane.server}}, users)
    (tmp_path / "ca.pem").write_bytes(b"# Z\xfcrich\n" + plane.ca_file.read_bytes() + AUTHORITY.cert_pem.bytes())
    AUTHORITY.issue_cert("me@example.org", common_name="me").private_key_and_cert_chain_pem.write_to_path("me.pem")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    AUTHORITY.issue_cert("127.0.0.1").configure_cert(tls)
    async with (
        FakeProxy("http", ("a", "b")).running() as http,
        FakeProxy("https").running(tls) as https,
        FakeProxy("socks5", ("a", "b")).running() as socks5,
    ):
        line = line.format(token=token, server=plane.server, http=http.url(), https=https.url(), socks5=socks5.url())
        command = [envtest_assets / "kubectl", "auth", "whoami", "-ojson", *line.split()]
        of_kubectl = await asyncio.to_thread(subprocess.run, command, capture_output=True, check=False)
        found = await user_of_berth(line)
    assert found == user_in(of_kubectl.stdout), of_kubectl.stderr
    assert (found and found["username"]) == name
