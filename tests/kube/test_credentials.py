"""Loading and renewing credentials."""

import base64
import json
import os
import sys
from pathlib import Path
from typing import Any

import pytest
import trustme
import yaml
from msgspec.structs import replace
from testkit.builders.kube import SkippedTime

from berth.kube import exec_plugin
from berth.kube.credentials import (
    CredentialKeeper,
    Credentials,
    InCluster,
    Kubeconfig,
    choose_source,
    load_credentials,
    server_of,
)
from berth.kube.errors import CredentialsError, CredentialsPendingError

PLUGIN_VERSION = "client.authentication.k8s.io/v1"


def a_kubeconfig(folder: Path, *, user: dict[str, Any] | None = None, cluster: dict[str, Any] | None = None) -> str:
    path = folder / "config"
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "here",
        "contexts": [{"name": "here", "context": {"cluster": "k", "user": "me"}}],
        "clusters": [{"name": "k", "cluster": {"server": "https://k.example:6443"} if cluster is None else cluster}],
        "users": [{"name": "me", "user": user or {}}],
    }
    path.write_text(yaml.safe_dump(config))
    return str(path)


def a_plugin(folder: Path, status: dict[str, Any] | str, **changes: Any) -> dict[str, Any]:
    """The `exec` section for a plugin that hands out *status*, or fails with that text."""
    answer = {"apiVersion": PLUGIN_VERSION, "kind": "ExecCredential", "status": status}
    failing = f"sys.stderr.write({status!r}); sys.exit(3)"
    script = folder / "plugin.py"
    script.write_text("import sys\n" + (failing if isinstance(status, str) else f"print({json.dumps(answer)!r})"))
    plugin = {"apiVersion": PLUGIN_VERSION, "command": sys.executable, "args": [str(script)]}
    return {"exec": {**plugin, "interactiveMode": "Never", **changes}}


async def load(path: str) -> Credentials:
    return await load_credentials(Kubeconfig(path))


async def fail(path: str) -> CredentialsError:
    """The error for a kubeconfig. Checks that it starts with the file's name."""
    with pytest.raises(CredentialsError) as raised:
        await load(path)
    assert str(raised.value).startswith(f"kubeconfig {path}: ")
    return raised.value


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


# -- what a kubeconfig holds --------------------------------------------------------------------------------------

USERS: dict[str, tuple[dict[str, Any], str]] = {
    "a token": ({"token": "abc"}, "Bearer abc"),
    "a token as a block of YAML": ({"token": "abc\n"}, "Bearer abc"),
    "a name and a password": ({"username": "me", "password": "pw"}, "Basic " + b64("me:pw")),
    "no user": ({}, ""),
    "no credentials, with empty fields": ({"token": None, "exec": None, "as-groups": None}, ""),
    "a token, until its file comes": ({"token": "abc", "tokenFile": "none"}, "Bearer abc"),
}


@pytest.mark.parametrize(("user", "want"), USERS.values(), ids=USERS.keys())
async def test_the_credentials_of_a_user(tmp_path: Path, user: dict[str, Any], want: str) -> None:
    path = a_kubeconfig(tmp_path, user=user)
    found = await load(path)
    assert (found.server, found.authorization) == ("https://k.example:6443", want)
    assert (found.expires_at, found.watched_files) == (None, (path,))


async def test_a_token_file_is_read_and_named(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("abc\n")
    found = await load(a_kubeconfig(tmp_path, user={"tokenFile": "token", "token": "older"}))
    assert (found.authorization, found.token_file) == ("Bearer abc", str(tmp_path / "token"))


async def test_certificates_come_from_data_or_from_files_beside_the_kubeconfig(tmp_path: Path) -> None:
    (tmp_path / "ca.pem").write_text("the authority")
    (tmp_path / "key.pem").write_text("the key")
    user = {"client-certificate-data": b64("the certificate"), "client-key": "key.pem"}
    cluster = {
        "server": "https://k.example/",
        "certificate-authority": "ca.pem",
        "tls-server-name": "kubernetes",
        "proxy-url": "http://proxy.example:3128",
    }
    path = a_kubeconfig(tmp_path, user=user, cluster=cluster)
    found = await load(path)
    assert (found.ca_pem, found.cert_pem, found.key_pem) == ("the authority", "the certificate", "the key")
    assert (found.server, found.tls_server_name) == ("https://k.example", "kubernetes")
    assert (found.verify, found.proxy) == (True, "http://proxy.example:3128")
    assert found.watched_files == (path, str(tmp_path / "ca.pem"), str(tmp_path / "key.pem"))


async def test_the_check_of_the_server_can_be_switched_off(tmp_path: Path) -> None:
    path = a_kubeconfig(tmp_path, cluster={"server": "https://k.example", "insecure-skip-tls-verify": True})
    assert not (await load(path)).verify


async def test_credentials_are_not_sent_over_plain_http(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    user = {"token": "abc", "client-certificate-data": b64("c"), "client-key-data": b64("k")}
    found = await load(a_kubeconfig(tmp_path, user=user, cluster={"server": "http://k.example"}))
    assert (found.authorization, found.cert_pem) == ("", "")
    assert "http://k.example is not reached over TLS: the credentials" in caplog.text


@pytest.mark.parametrize("comment", ["# Zürich\n".encode(), "# Zürich\n".encode("latin-1"), b"\xef\xbb\xbf"])
@pytest.mark.parametrize("is_inlined", [False, True])
async def test_a_ca_may_have_any_comment(tmp_path: Path, comment: bytes, is_inlined: bool) -> None:
    content = comment + trustme.CA().cert_pem.bytes().replace(b"\n", b"\r\n")
    (tmp_path / "ca").write_bytes(content)
    cluster = {"server": "https://k", "certificate-authority": "ca"}
    cluster["certificate-authority-data"] = base64.b64encode(content).decode() if is_inlined else ""
    assert len((await load(a_kubeconfig(tmp_path, cluster=cluster))).ssl_context().get_ca_certs()) == 1


async def test_a_kubeconfig_may_be_a_pipe_and_have_a_date_as_a_text(tmp_path: Path) -> None:
    a_kubeconfig(tmp_path, user={"token": "DATE"})
    text = (tmp_path / "config").read_text().replace("DATE", "2026-01-01")
    reading, writing = os.pipe()
    os.write(writing, text.encode())
    os.close(writing)
    (tmp_path / "pipe").symlink_to(f"/dev/fd/{reading}")
    found = [(await load(str(tmp_path / "pipe"))).authorization for _ in range(2)]
    os.close(reading)
    assert found == ["Bearer 2026-01-01"] * 2


def test_printed_credentials_show_no_secret() -> None:
    found = Credentials(server="https://u:s3cret@k", authorization="s3cret", key_pem="s3cret", proxy="s3cret")
    assert repr(found) == "Credentials(for https://k)"


async def test_impersonation_headers(tmp_path: Path) -> None:
    user = {"as": "jane", "as-uid": "7", "as-groups": ["a", "b"], "as-user-extra": {"x/y": ["1", "2"]}}
    assert (await load(a_kubeconfig(tmp_path, user=user))).impersonation == (
        ("Impersonate-User", "jane"),
        ("Impersonate-Uid", "7"),
        ("Impersonate-Group", "a"),
        ("Impersonate-Group", "b"),
        ("Impersonate-Extra-x%2Fy", "1"),
        ("Impersonate-Extra-x%2Fy", "2"),
    )


# Permanent faults and faults that may heal by waiting raise different errors.
FOR_GOOD = CredentialsError
FOR_NOW = CredentialsPendingError
FAULTS: dict[str, tuple[type[CredentialsError], dict[str, Any], dict[str, Any] | None, str]] = {
    "a cluster without a server": (FOR_GOOD, {}, {}, "cluster 'k' names no server"),
    "a token of two lines": (FOR_GOOD, {"token": "a\nb"}, None, "the token has a line break"),
    "a name of two lines": (FOR_GOOD, {"as": "a\r\nb: c"}, None, "Impersonate-User has a line break"),
    "a server that is no URL": (FOR_GOOD, {}, {"server": "https://[::1"}, "server https://[::1: want https or http"),
    "a value of another type": (FOR_GOOD, {"token": 4711}, None, "user 'me': Expected `str`, got `int` - at `$.token`"),
    "a certificate without a key": (
        FOR_GOOD,
        {"client-certificate": "c"},
        None,
        "client-certificate needs a client-key",
    ),
    "data that is none": (FOR_GOOD, {}, {"server": "https://k", "certificate-authority-data": "?"}, "is not base64"),
    "two ways at once": (FOR_GOOD, {"token": "a", "username": "b"}, None, "token and username exclude each other"),
    "groups without a user": (FOR_GOOD, {"as-groups": ["a"]}, None, "impersonation needs the field as"),
    "an old plugin": (FOR_GOOD, {"exec": {"apiVersion": "v1", "command": "x"}}, None, "apiVersion 'v1' is none of"),
    "a certificate that is missing": (
        FOR_NOW,
        {"client-certificate": "none.pem", "client-key": "none.key"},
        None,
        "none.pem: No such file or directory",
    ),
    "a token file that is missing": (FOR_NOW, {"tokenFile": "none"}, None, "/none: No such file or directory"),
    "a plugin that is missing": (
        FOR_NOW,
        {"exec": {"apiVersion": PLUGIN_VERSION, "command": "/no/such", "installHint": "get it"}},
        None,
        "exec /no/such: No such file or directory; get it",
    ),
}


@pytest.mark.parametrize(("kind", "user", "cluster", "want"), FAULTS.values(), ids=FAULTS.keys())
async def test_the_error_for(
    tmp_path: Path, kind: type[CredentialsError], user: dict[str, Any], cluster: dict[str, Any] | None, want: str
) -> None:
    error = await fail(a_kubeconfig(tmp_path, user=user, cluster=cluster))
    assert want in str(error)
    assert type(error) is kind


MALFORMED: dict[str, tuple[str, str]] = {
    "no YAML": ("users:\n  token: *s3cret\n", "not valid YAML at line 2"),
    "a tab": ("users:\n\ttoken: s3cret\n", "not valid YAML at line 2"),
    "a text": ("s3cret", "holds no configuration"),
    "nothing": ("", "holds no configuration"),
    "no current context": ("users: []", "names no current-context"),
    "a context that is missing": ("current-context: there", "there is no context 'there'"),
}


@pytest.mark.parametrize(("text", "want"), MALFORMED.values(), ids=MALFORMED.keys())
async def test_a_file_that_is_invalid_is_never_quoted(tmp_path: Path, text: str, want: str) -> None:
    path = tmp_path / "config"
    path.write_text(text)
    assert str(await fail(str(path))) == f"kubeconfig {path}: {want}"
    with pytest.raises(CredentialsError, match=want):
        server_of(Kubeconfig(str(path)))


async def test_a_kubeconfig_that_is_missing_is_named() -> None:
    assert str(await fail("/no/such")) == "kubeconfig /no/such: No such file or directory"


# -- exec plugins -------------------------------------------------------------------------------------------------


async def test_an_exec_plugin_gives_a_token_that_ends(tmp_path: Path) -> None:
    plugin = a_plugin(tmp_path, {"token": "abc", "expirationTimestamp": "2030-01-01T00:00:00Z"})
    found = await load(a_kubeconfig(tmp_path, user=plugin))
    assert (found.authorization, found.expires_at) == ("Bearer abc", 1893456000.0)


async def test_an_exec_plugin_gives_a_certificate_that_ends_when_it_says(tmp_path: Path) -> None:
    issued = trustme.CA().issue_cert("me")
    cert = issued.cert_chain_pems[0].bytes().decode()
    key = issued.private_key_pem.bytes().decode()
    plugin = a_plugin(tmp_path, {"clientCertificateData": cert, "clientKeyData": key})
    found = await load(a_kubeconfig(tmp_path, user=plugin))
    assert (found.cert_pem, found.key_pem, found.authorization) == (cert, key, "")
    assert found.expires_at is not None


async def test_a_plugin_gets_the_cluster_if_it_asks_for_it(tmp_path: Path) -> None:
    seen = tmp_path / "seen"
    extension = {"name": "client.authentication.k8s.io/exec", "extension": {"audience": "here"}}
    cluster = {"server": "https://k", "certificate-authority-data": b64("ca"), "extensions": [extension]}
    plugin = a_plugin(tmp_path, {"token": "abc"}, provideClusterInfo=True, env=[{"name": "SEEN", "value": str(seen)}])
    with (tmp_path / "plugin.py").open("a") as script:
        script.write("\nimport os; open(os.environ['SEEN'], 'w').write(os.environ['KUBERNETES_EXEC_INFO'])")
    await load(a_kubeconfig(tmp_path, user=plugin, cluster=cluster))
    told = {"server": "https://k", "certificate-authority-data": b64("ca"), "config": {"audience": "here"}}
    assert json.loads(seen.read_text())["spec"] == {"interactive": False, "cluster": told}


async def test_a_plugin_runs_only_if_the_file_has_no_credentials(tmp_path: Path) -> None:
    user = {"token": "mine", **a_plugin(tmp_path, "never run")}
    assert (await load(a_kubeconfig(tmp_path, user=user))).authorization == "Bearer mine"


PLUGINS: dict[str, tuple[dict[str, Any] | str, str]] = {
    "a failure, in its own words": ("log in first", "ended with 3: log in first"),
    "half a certificate": ({"clientKeyData": "s3cret"}, "handed out only one of certificate and key"),
    "nothing": ({}, "handed out neither a token nor a certificate"),
    "an answer that is invalid": ({"token": ["s3cret"]}, "printed no ExecCredential"),
}


@pytest.mark.parametrize(("status", "want"), PLUGINS.values(), ids=PLUGINS.keys())
async def test_the_error_for_a_plugin_with(tmp_path: Path, status: dict[str, Any] | str, want: str) -> None:
    path = a_kubeconfig(tmp_path, user=a_plugin(tmp_path, status))
    error = await fail(path)
    assert str(error) == f"kubeconfig {path}: exec {sys.executable}: {want}"
    assert isinstance(error, CredentialsPendingError)


@pytest.mark.slow
async def test_a_plugin_that_hangs_is_ended(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exec_plugin, "_TIMEOUT_S", 0.01)
    plugin = {"exec": {"apiVersion": PLUGIN_VERSION, "command": "sleep", "args": ["600"]}}
    assert "exec sleep: not done within" in str(await fail(a_kubeconfig(tmp_path, user=plugin)))


# -- a pod's service account --------------------------------------------------------------------------------------


async def test_a_pod_finds_its_service_account(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "fd00::1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "443")
    token = tmp_path / "token"
    ca = tmp_path / "ca.crt"
    ca.write_text("the authority")
    source = InCluster(str(token), str(ca))
    with pytest.raises(CredentialsPendingError, match=r"\): .*/token: No such file"):
        await load_credentials(source)
    token.write_text("abc\n")
    assert await load_credentials(source) == Credentials(
        server="https://[fd00::1]:443",
        authorization="Bearer abc",
        ca_pem="the authority",
        token_file=str(token),
        watched_files=(str(ca),),
    )


async def test_outside_a_pod_the_error_asks_for_a_kubeconfig(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    with pytest.raises(CredentialsError, match="not running in a pod, and no kubeconfig was given") as raised:
        await load_credentials(InCluster())
    assert type(raised.value) is CredentialsError


# -- choosing -----------------------------------------------------------------------------------------------------


def test_the_variable_kubeconfig_is_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", "/b")
    assert {choose_source("/a")} == {Kubeconfig("/a")}
    assert choose_source("") == InCluster()


async def test_outside_a_pod_master_alone_is_enough(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    source = choose_source(master="http://127.0.0.1:8001")
    assert server_of(source) == "http://127.0.0.1:8001"
    assert await load_credentials(source) == Credentials(server="http://127.0.0.1:8001")
    assert choose_source("/a", master="http://127.0.0.1:8001") == Kubeconfig("/a")
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    assert choose_source(master="http://127.0.0.1:8001") == InCluster()


# -- the keeper ---------------------------------------------------------------------------------------------------


class Source:
    """A source whose next sets are scripted."""

    def __init__(self, *sets: Credentials | CredentialsError) -> None:
        self.sets = list(sets)
        self.loads = 0

    async def load(self, _: object) -> Credentials:
        self.loads += 1
        found = self.sets.pop(0) if len(self.sets) > 1 else self.sets[0]
        if isinstance(found, CredentialsError):
            raise found
        return found


class EndOfTest(Exception):  # noqa: N818 - ends the refresh loop, which has no end of its own
    pass


def a_keeper(time: SkippedTime, source: Source, first: Credentials) -> tuple[CredentialKeeper, list[str]]:
    keeper = CredentialKeeper(InCluster(), first, clock=time.clock, load=source.load)
    told: list[str] = []
    keeper.subscribe(lambda credentials: told.append(credentials.authorization))
    return keeper, told


async def run_for(keeper: CredentialKeeper, time: SkippedTime, seconds: float) -> None:
    """Let the refresh loop run for that much virtual time."""
    until_s = time.now_s + seconds

    async def sleep_until(delay_s: float) -> None:
        if time.now_s + delay_s > until_s:
            time.now_s = until_s
            raise EndOfTest
        await time.clock.sleep(delay_s)

    keeper._clock = replace(time.clock, sleep=sleep_until)
    with pytest.raises(EndOfTest):
        await keeper.run()


def creds(token: str, **changes: Any) -> Credentials:
    return Credentials(server="http://k", authorization=token, **changes)


def touch(path: Path, text: str) -> None:
    """Replace a file the way a kubelet does: another file, by a rename."""
    new = path.with_name(path.name + ".new")
    new.write_text(text)
    new.rename(path)


async def test_an_expiring_token_is_renewed_a_minute_early() -> None:
    time = SkippedTime()
    now_s = time.clock.wall_ns() / 1e9
    source = Source(creds("two", expires_at=now_s + 7200))
    keeper, told = a_keeper(time, source, creds("one", expires_at=now_s + 3600))
    await run_for(keeper, time, 3600 - 61)
    assert told == []
    await run_for(keeper, time, 2)
    assert told == ["two"]
    assert keeper.generation == 2


async def test_a_token_of_a_short_life_is_renewed_at_four_fifths_of_it() -> None:
    time = SkippedTime()
    now_s = time.clock.wall_ns() / 1e9
    source = Source(creds("two", expires_at=now_s + 1000))
    keeper, told = a_keeper(time, source, creds("one", expires_at=now_s + 10))
    await run_for(keeper, time, 7.9)
    assert told == []
    await run_for(keeper, time, 0.3)
    assert told == ["two"]


async def test_a_plugin_with_a_stale_cache_is_not_run_without_end() -> None:
    time = SkippedTime()
    stale = creds("stale", expires_at=time.clock.wall_ns() / 1e9 - 1)
    source = Source(stale)
    keeper, _ = a_keeper(time, source, stale)
    await run_for(keeper, time, 60)
    assert source.loads <= 12


async def test_a_rotated_token_file_is_read_without_the_loader(tmp_path: Path) -> None:
    time = SkippedTime()
    source = Source(creds("never"))
    token = tmp_path / "token"
    token.write_text("one")
    keeper, told = a_keeper(time, source, creds("Bearer one", token_file=str(token)))
    await run_for(keeper, time, 60)
    touch(token, "two\n")
    await run_for(keeper, time, 11)
    assert told == ["Bearer two"]
    assert source.loads == 0


async def test_a_token_file_that_is_gone_or_empty_keeps_the_old_token(tmp_path: Path) -> None:
    time = SkippedTime()
    source = Source(creds("never"))
    token = tmp_path / "token"
    token.write_text("one")
    keeper, told = a_keeper(time, source, creds("Bearer one", token_file=str(token)))
    token.unlink()
    await run_for(keeper, time, 30)
    token.write_text("")
    await run_for(keeper, time, 30)
    assert told == []
    touch(token, "two")
    await run_for(keeper, time, 90)
    assert told == ["Bearer two"]


async def test_a_changed_file_behind_the_credentials_means_loading_again(tmp_path: Path) -> None:
    time = SkippedTime()
    cert = tmp_path / "cert.pem"
    cert.write_text("one")
    source = Source(CredentialsError("half written"), creds("two", watched_files=(str(cert),)))
    keeper, told = a_keeper(time, source, creds("one", watched_files=(str(cert),)))
    touch(cert, "two")
    await run_for(keeper, time, 60)
    assert told == ["two"]
    assert source.loads == 2, "a failed renewal is tried again, a done one is not"


async def test_after_a_401_the_credentials_are_loaded_at_once() -> None:
    time = SkippedTime()
    source = Source(creds("two"))
    keeper, told = a_keeper(time, source, creds("one"))
    assert await keeper.renew(seen_generation=1)
    assert told == ["two"]


async def test_a_401_from_before_the_last_renewal_loads_nothing() -> None:
    time = SkippedTime()
    source = Source(creds("two"))
    keeper, _ = a_keeper(time, source, creds("one"))
    assert await keeper.renew(seen_generation=1)
    assert await keeper.renew(seen_generation=1)
    assert source.loads == 1


async def test_a_server_that_refuses_everything_does_not_make_us_load_without_end() -> None:
    time = SkippedTime()
    source = Source(creds("two"))
    keeper, _ = a_keeper(time, source, creds("one"))
    assert await keeper.renew(seen_generation=1)
    assert not await keeper.renew(seen_generation=2)
    time.now_s += 5
    assert await keeper.renew(seen_generation=2)
    assert source.loads == 2


async def test_a_401_without_other_credentials_is_reported_as_final() -> None:
    time = SkippedTime()
    keeper, told = a_keeper(time, Source(CredentialsError("plugin broke")), creds("one"))
    assert not await keeper.renew(seen_generation=1)
    assert told == []


def test_tls_material_that_cannot_be_used_is_reported() -> None:
    with pytest.raises(CredentialsError, match="TLS material for https://k"):
        Credentials(server="https://k", ca_pem="no certificate").ssl_context()


def test_without_files_in_memory_a_client_certificate_leaves_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(os, "memfd_create", raising=False)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    issued = trustme.CA().issue_cert("me")
    cert = issued.cert_chain_pems[0].bytes().decode()
    key = issued.private_key_pem.bytes().decode()
    Credentials(server="https://k", cert_pem=cert, key_pem=key).ssl_context()
    with pytest.raises(CredentialsError, match="TLS material"):
        Credentials(server="https://k", cert_pem=cert, key_pem="no key").ssl_context()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.skipif("memfd_create" not in vars(os), reason="this Python has no files in memory")
def test_a_client_certificate_needs_no_folder_to_write_to(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", "/no/such")
    issued = trustme.CA().issue_cert("me")
    cert = issued.cert_chain_pems[0].bytes().decode()
    key = issued.private_key_pem.bytes().decode()
    Credentials(server="https://k", cert_pem=cert, key_pem=key).ssl_context()
