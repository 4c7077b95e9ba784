"""Reads a kubeconfig file: the cluster and the user of its current context.

The file itself must exist and be valid. The files and plugins that it names may appear later, so `credentials` reads
them. No error quotes a value of the file, because any of them may be a secret.

Source: k8s client-go tools/clientcmd/api/types.go, loader.go and validation.go.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any, Literal, TypeVar

import msgspec
import yaml

from berth.api.json_objects import without_nulls
from berth.kube.errors import CredentialsError

PLUGIN_EXTENSION = "client.authentication.k8s.io/exec"
"""The cluster extension that is passed to exec plugins."""

_Loader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)

T = TypeVar("T", bound=msgspec.Struct)


class Extension(msgspec.Struct, frozen=True):
    """Data for other programs; `PLUGIN_EXTENSION` is for exec plugins."""

    name: str
    extension: Any = None


class ClusterEntry(msgspec.Struct, frozen=True, rename="kebab"):
    """The address and CA of an API server; field by field as in the file."""

    server: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: str = ""
    proxy_url: str = ""
    disable_compression: bool = False
    extensions: list[Extension] = []


class ExecEnvVar(msgspec.Struct, frozen=True):
    """An environment variable for a plugin."""

    name: str
    value: str = ""


class ExecConfig(msgspec.Struct, frozen=True, rename="camel"):
    """An exec plugin: a program that prints credentials."""

    command: str
    api_version: str
    args: list[str] = []
    env: list[ExecEnvVar] = []
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: Literal["", "Never", "IfAvailable", "Always"] = ""


class AuthProvider(msgspec.Struct, frozen=True):
    """An ``auth-provider``, which client libraries used before exec plugins."""

    name: str = ""


class UserEntry(msgspec.Struct, frozen=True, rename="kebab"):
    """The credentials of a user; field by field as in the file."""

    client_certificate: str = ""
    client_certificate_data: str = ""
    client_key: str = ""
    client_key_data: str = ""
    token: str = ""
    token_file: str = msgspec.field(default="", name="tokenFile")
    username: str = ""
    password: str = ""
    as_user: str = msgspec.field(default="", name="as")
    as_uid: str = ""
    as_groups: list[str] = []
    as_user_extra: dict[str, list[str]] = {}
    exec: ExecConfig | None = None
    auth_provider: AuthProvider | None = None


class _Context(msgspec.Struct, frozen=True):
    cluster: str = ""
    user: str = ""
    namespace: str = ""


class CurrentContext(msgspec.Struct, frozen=True):
    """The cluster and user of the current context, with absolute paths."""

    cluster: ClusterEntry
    user: UserEntry
    namespace: str = ""
    name: str = ""


def read_kubeconfig(*paths: str, context_name: str = "") -> CurrentContext:
    """Read a context, by default the current one. Of several files, the first that has an entry counts.

    Raises:
        CredentialsError: a file cannot be read, or there is no valid cluster and user. Waiting does not help.
    """
    files = [(Path(path).absolute().parent, _parsed(path)) for path in paths]
    name = context_name or next(filter(None, (config.get("current-context") for _, config in files)), "")
    if not name:
        raise CredentialsError("names no current-context")
    context, folder = _entry(files, "context", name, _Context)
    cluster, cluster_folder = _entry(files, "cluster", context.cluster, ClusterEntry)
    user, folder = _entry(files, "user", context.user, UserEntry) if context.user else (UserEntry(), folder)
    _check(context, cluster, user)
    user = _absolute(user, folder, "client_certificate", "client_key", "token_file")
    if user.exec is not None and os.sep in user.exec.command:  # without a separator, PATH is searched
        user = msgspec.structs.replace(user, exec=_absolute(user.exec, folder, "command"))
    return CurrentContext(_absolute(cluster, cluster_folder, "certificate_authority"), user, context.namespace, name)


def _parsed(path: str) -> dict[str, Any]:
    try:
        config = without_nulls(yaml.load(Path(path).read_bytes(), _Loader))  # noqa: S506 - one of the safe loaders
    except OSError as error:
        raise CredentialsError(error.strerror or str(error)) from error
    except yaml.MarkedYAMLError as error:
        place = f" at line {error.problem_mark.line + 1}" if error.problem_mark else ""
        raise CredentialsError(f"not valid YAML{place}") from None
    except yaml.YAMLError:
        raise CredentialsError("not valid YAML") from None
    except RecursionError:
        raise CredentialsError("values are nested too deep") from None
    if not isinstance(config, dict):
        raise CredentialsError("holds no configuration")
    return config


def _entry(files: list[tuple[Path, dict[str, Any]]], kind: str, name: str, type_: type[T]) -> tuple[T, Path]:
    """The entry of that name in ``contexts``, ``clusters`` or ``users``, and the folder of its file."""
    for folder, config in files:
        entries = config.get(f"{kind}s", [])
        for entry in entries if isinstance(entries, list) else []:
            if isinstance(entry, dict) and entry.get("name") == name:
                try:
                    return msgspec.convert(entry.get(kind, {}), type_), folder
                except msgspec.ValidationError as error:
                    raise CredentialsError(f"{kind} {name!r}: {error}") from None
    raise CredentialsError(f"there is no {kind} {name!r}")


def _check(context: _Context, cluster: ClusterEntry, user: UserEntry) -> None:
    """Check for missing, conflicting and unsupported fields.

    Raises:
        CredentialsError: names the entry and the fault.
    """
    if not cluster.server:
        raise CredentialsError(f"cluster {context.cluster!r} names no server")
    has_certificate = bool(user.client_certificate or user.client_certificate_data)
    plugin = user.exec
    for is_wrong, fault in (
        (user.auth_provider, "auth-provider is not supported, exec plugins are"),
        (has_certificate and not (user.client_key or user.client_key_data), "client-certificate needs a client-key"),
        (user.token and user.username, "token and username exclude each other"),
        (plugin and not plugin.command, "exec names no command"),
        (
            (user.as_uid or user.as_groups or user.as_user_extra) and not user.as_user,
            "impersonation needs the field as",
        ),
    ):
        if is_wrong:
            raise CredentialsError(f"user {context.user!r}: {fault}")


def _absolute(holder: T, folder: Path, *names: str) -> T:
    paths = {name: str(folder / path) for name in names if (path := getattr(holder, name))}
    return msgspec.structs.replace(holder, **paths)
