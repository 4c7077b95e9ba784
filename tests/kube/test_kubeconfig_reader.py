"""Berth reads the kubeconfigs that kubectl reads."""

import base64
import json

import pytest
import trustme
import yaml

from berth.kube.credentials import Kubeconfig, load_credentials
from berth.kube.errors import CredentialsError

VERSION = "client.authentication.k8s.io/v1beta1"
AUTHORITY = trustme.CA().cert_pem.bytes().decode()
BROKEN = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


def text_with(*, cluster="", user="token: t", context="here"):
    return f"""\
kind: Config
current-context: {context}
contexts: [{{name: {context}, context: {{cluster: k, user: me}}}}]
clusters: [{{name: k, cluster: {{server: "https://k.example", {cluster}}}}}]
users: [{{name: me, user: {{{user}}}}}]
"""


@pytest.fixture
def source(tmp_path):
    def write(text):
        (tmp_path / "config").write_bytes(text if isinstance(text, bytes) else text.encode())
        return Kubeconfig(str(tmp_path / "config"))

    return write


PLAIN = text_with()
FORMS = {
    "a separator at the end": PLAIN + "---\n",
    "a second document": PLAIN + "---\n" + text_with(user="token: other"),
    "a broken second document": PLAIN + "---\n[: {\n",
    "a file appended to another": text_with(user="token: other") + PLAIN,
    "two JSON documents": json.dumps(yaml.safe_load(PLAIN)) + "\n{}",
    "UTF-16": PLAIN.encode("utf-16"),
    "a name that PyYAML takes for a number": text_with(context="12:30"),
    "an unknown tag": text_with(user="token: !vault t"),
    "a binary token": text_with(user="token: !!binary dA=="),
    "an anchor that is set twice": "a: &a other\nb: &a t\n" + text_with(user="token: *a"),
    "extensions without a name": text_with(cluster="extensions: [{extension: 1}, null]"),
    "a user without a name": PLAIN.replace(", user: me", "").replace("name: me, ", ""),
    "a context without a name": text_with(context="null"),
    "a token beside an empty file": text_with(user="token: t, tokenFile: /dev/null"),
}


@pytest.mark.parametrize("text", FORMS.values(), ids=FORMS)
async def test_a_kubeconfig_may_have(source, text):
    found = await load_credentials(source(text))
    assert (found.server, found.authorization) == ("https://k.example", "Bearer t")


@pytest.mark.parametrize(("letter", "is_set"), [("y", True), ("N", False)])
def test_a_letter_is_a_boolean_only_in_a_boolean_field(source, letter, is_set):
    plugin = f"exec: {{apiVersion: v, command: c, provideClusterInfo: {letter}, args: ['{letter}', null, 1:30]}}"
    found = source(text_with(cluster=f"insecure-skip-tls-verify: {letter}", user=plugin)).read()
    assert (found.cluster.insecure_skip_tls_verify, found.user.exec.provide_cluster_info) == (is_set, is_set)
    assert found.user.exec.args == [letter, "", "1:30"]


async def test_a_plugin_is_found_with_our_path_and_runs_with_its_own(source, tmp_path, monkeypatch):
    (tmp_path / "plugin").write_text(f'#!/bin/sh\necho "{{apiVersion: {VERSION}, status: {{token: $PATH}}}}\n---"')
    (tmp_path / "plugin").chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    plugin = f"exec: {{apiVersion: {VERSION}, command: plugin, env: [{{name: PATH, value: /other}}]}}"
    assert (await load_credentials(source(text_with(user=plugin)))).authorization == "Bearer /other"


def trusting(bundle):
    return text_with(cluster=f"certificate-authority-data: {base64.b64encode(bundle.encode()).decode()}")


BUNDLES = {
    "a broken certificate first": (BROKEN + AUTHORITY, ["certificate-authority-data: certificate 1 is malformed"]),
    "a certificate that is cut off": (
        AUTHORITY + AUTHORITY[:200],
        ["certificate-authority-data: certificate 2 is malformed"],
    ),
    "empty lines": (AUTHORITY.replace("\n", "\n\n"), []),
}


@pytest.mark.parametrize(("bundle", "warnings"), BUNDLES.values(), ids=BUNDLES)
async def test_a_bundle_of_cas_may_have(source, bundle, warnings, caplog):
    assert (await load_credentials(source(trusting(bundle)))).ca_pem == AUTHORITY
    assert caplog.messages == warnings


@pytest.mark.parametrize("bundle", [BROKEN, "no certificate"])
async def test_a_bundle_without_a_valid_certificate_does_not_stand_for_the_cas_of_the_system(source, bundle):
    found = await load_credentials(source(trusting(bundle)))
    with pytest.raises(CredentialsError, match="cannot be used"):
        found.ssl_context()
