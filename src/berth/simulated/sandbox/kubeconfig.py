"""Writes a kubeconfig for the embedded API server.

Called by the commands that run a sandbox and by tests.
"""

import base64
import os
import socket
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import yaml

from berth.api.json_objects import JsonObject
from berth.simulated.apiserver.kinds.yaml_values import load_yaml

NAME: Final = "berth-sandbox"
_ANSWER_S: Final = 1.0  # a running sandbox on loopback accepts a connection much sooner


def kubeconfig(url: str, *, token: str | None = None, ca_pem: bytes | None = None) -> JsonObject:
    """The content of a kubeconfig.

    Args:
        url: of the API server.
        token: bearer token; None sends none.
        ca_pem: the certificate that signed the server's, in PEM; None for plain HTTP.
    """
    cluster: JsonObject = {"server": url}
    if ca_pem is not None:
        cluster["certificate-authority-data"] = base64.b64encode(ca_pem).decode()
    user = {} if token is None else {"token": token}
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": NAME, "cluster": cluster}],
        "users": [{"name": NAME, "user": user}],
        "contexts": [{"name": NAME, "context": {"cluster": NAME, "user": NAME, "namespace": "default"}}],
        "current-context": NAME,
    }


def write_kubeconfig(path: Path, url: str, *, token: str | None = None, ca_pem: bytes | None = None) -> None:
    """Write a kubeconfig that only its owner can read.

    Raises:
        OSError: the file cannot be written.
    """
    text = yaml.safe_dump(kubeconfig(url, token=token, ca_pem=ca_pem), sort_keys=False)
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        file.write(text)


def check_replaceable(path: Path) -> None:
    """Check that *path* is free, or has the kubeconfig of a sandbox that has ended.

    Raises:
        FileExistsError: the file has another content, or its sandbox is still running.
        OSError: the file cannot be read.
    """
    try:
        kept = load_yaml(path.read_bytes())
    except FileNotFoundError:
        return
    except yaml.YAMLError:
        kept = "not a kubeconfig"
    if not kept:
        return
    if not isinstance(kept, dict) or kept.get("current-context") != NAME:
        raise FileExistsError(f"{path} is not the kubeconfig of a sandbox: name another file with --kubeconfig")
    url = kept["clusters"][0]["cluster"]["server"]
    try:
        socket.create_connection((urlsplit(url).hostname, urlsplit(url).port), _ANSWER_S).close()
    except OSError:
        return
    raise FileExistsError(
        f"{path} belongs to a running sandbox at {url}: stop it, or name another file with --kubeconfig"
    )
