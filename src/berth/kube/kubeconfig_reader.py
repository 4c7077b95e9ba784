"""Reads kubeconfig files: the cluster and the user of a context, as changed by kubectl's flags.

The file itself must exist and be valid. The files and plugins that it names may appear later, so `credentials` reads
them. No error quotes a value of the file, because any of them may be a secret.

As for kubectl, only the first YAML document of a file counts. Unlike kubectl, Berth reads no ``kuberc``.

Source: k8s client-go tools/clientcmd/api/types.go, loader.go, client_config.go and validation.go.
"""

import functools
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Literal

import msgspec
from msgspec import inspect
from msgspec.structs import asdict, replace

from berth.api.documents import DocumentReader, TextError, text_of
from berth.api.json_objects import without_nulls
from berth.api.yaml_scalars import LETTERS
from berth.kube.credential_files import read_file
from berth.kube.errors import CredentialsError

PLUGIN_EXTENSION = "client.authentication.k8s.io/exec"
"""The cluster extension that is passed to exec plugins."""


class Extension(msgspec.Struct, frozen=True):
    """An entry of a kubeconfig's ``extensions``, which hold data for other programs such as exec plugins."""

    name: str = ""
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
    config: dict[str, str] = {}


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


class Overrides(msgspec.Struct, frozen=True):
    """kubectl's connection flags. The names select entries, and the fields of *cluster* and *user* override them."""

    context_name: str = ""
    cluster_name: str = ""
    user_name: str = ""
    cluster: ClusterEntry = ClusterEntry()
    user: UserEntry = UserEntry()

    def applied_to_cluster(self, cluster: ClusterEntry) -> ClusterEntry:
        if self.cluster.certificate_authority or self.cluster.insecure_skip_tls_verify:
            cluster = _without(cluster, "certificate_authority", "certificate_authority_data")
            cluster = replace(cluster, insecure_skip_tls_verify=False)
        if self.cluster.server:  # the name was that of another server
            cluster = _without(cluster, "tls_server_name")
        return _merged(cluster, self.cluster)

    def applied_to_user(self, user: UserEntry) -> UserEntry:
        if self.user.client_certificate:
            user = _without(user, "client_certificate_data")
        if self.user.client_key:
            user = _without(user, "client_key_data")
        if self.user.token:
            user = _without(user, "token_file")
        return replace(_merged(user, self.user), as_user_extra=user.as_user_extra | self.user.as_user_extra)


class CurrentContext(msgspec.Struct, frozen=True):
    """The cluster and user of a context, with absolute paths. *user_file* has the entry *user_name*."""

    cluster: ClusterEntry
    user: UserEntry
    namespace: str = ""
    name: str = ""
    user_name: str = ""
    user_file: Path = Path()


def read_kubeconfig(paths: Sequence[str], overrides: Overrides) -> CurrentContext:
    """Read a context, by default the current one. Of several files, the first that has an entry counts.

    Raises:
        CredentialsError: a file cannot be read, or there is no valid cluster and user. Waiting does not help.
    """
    files = [(Path(path).absolute(), _parsed(path)) for path in paths]
    name = overrides.context_name or next(filter(None, (config.get("current-context") for _, config in files)), "")
    context, _ = _entry(files, "context", name, _Context, is_required=bool(name))
    if not (name or context.cluster or overrides.cluster_name or overrides.cluster.server):
        raise CredentialsError("names no current-context" if any(it for _, it in files) else "holds no configuration")
    context = _merged(context, _Context(overrides.cluster_name, overrides.user_name))
    is_required = bool(overrides.cluster_name) or not overrides.cluster.server
    cluster, file = _entry(files, "cluster", context.cluster, ClusterEntry, is_required=is_required)
    cluster = overrides.applied_to_cluster(_absolute(cluster, file.parent, "certificate_authority"))
    # kubectl does without the context's user if the flags stand in for it, or if no credentials would be sent.
    is_needed = bool(context.user) and overrides.user == UserEntry() and cluster.server.startswith("https:")
    user, file = _entry(files, "user", context.user, UserEntry, is_required=is_needed or bool(overrides.user_name))
    user = overrides.applied_to_user(_absolute(user, file.parent, "client_certificate", "client_key", "token_file"))
    _check(context, cluster, user)
    if user.exec is not None and os.sep in user.exec.command:  # without a separator, PATH is searched
        user = replace(user, exec=_absolute(user.exec, file.parent, "command"))
    return CurrentContext(cluster, user, context.namespace, name, context.user, file)


class _Reader(DocumentReader):
    """Accepts a second ``kind``, as kubectl does in a kubeconfig that was appended to another."""

    def _put(self, mapping: dict[str, Any], key: Any, value: Any, depth: int) -> None:
        del depth
        mapping[key.value] = value


def load_yaml(data: bytes) -> Any:
    """YAML or JSON as client-go reads it: only the first document counts, and a field that is null is absent.

    Raises:
        TextError: its text may quote *data*.
    """
    return next((without_nulls(value) for _, value in _Reader(text_of(data))), None)


def _parsed(path: str) -> dict[str, Any]:
    try:
        config = load_yaml(_piped(path) if Path(path).is_fifo() else read_file(path))
    except OSError as error:
        raise CredentialsError(error.strerror or str(error)) from error
    except TextError as error:
        raise CredentialsError(f"not valid YAML at line {error.line}") from None
    if not isinstance(config, dict | None):
        raise CredentialsError("holds no configuration")
    return config or {}


@functools.cache
def _piped(path: str) -> bytes:
    """Read a pipe, as in ``--kubeconfig <(decrypt config)``, and cache the result: it can be read only once."""
    return read_file(path)


def _entry[T: msgspec.Struct](
    files: list[tuple[Path, dict[str, Any]]], kind: str, name: str, type_: type[T], *, is_required: bool
) -> tuple[T, Path]:
    """Return the named context, cluster or user and the file that has it, or an empty entry if it is not required."""
    for file, config in files:
        entries = config.get(f"{kind}s", [])
        for entry in entries if isinstance(entries, list) else []:
            if isinstance(entry, dict) and entry.get("name", "") == name:
                try:
                    return msgspec.convert(_as_in_go(entry.get(kind, {}), inspect.type_info(type_)), type_), file
                except msgspec.ValidationError as error:
                    raise CredentialsError(f"{kind} {name!r}: {error}") from None
    if is_required:
        raise CredentialsError(f"there is no {kind} {name!r}")
    return type_(), Path()


def _as_in_go(value: Any, wanted: inspect.Type) -> Any:
    """Convert the values whose meaning depends on the *wanted* type: ``y`` and ``n``, and a null in a list."""
    match wanted, value:
        case inspect.BoolType(), str():
            return LETTERS.get(value, value)
        case inspect.StrType() | inspect.StructType(), None:
            return "" if isinstance(wanted, inspect.StrType) else {}
        case inspect.StructType(fields=fields), dict():
            types = {field.encode_name: field.type for field in fields}
            return {key: _as_in_go(each, types[key]) for key, each in value.items() if key in types}
        case inspect.UnionType(types=(optional, inspect.NoneType())), _:
            return _as_in_go(value, optional)
        case inspect.ListType(item_type=item_type), list():
            return [_as_in_go(each, item_type) for each in value]
        case _:
            return value


def _check(context: _Context, cluster: ClusterEntry, user: UserEntry) -> None:
    """Check for missing and conflicting fields.

    Raises:
        CredentialsError: names the entry and the error.
    """
    if not cluster.server:
        raise CredentialsError(f"cluster {context.cluster!r} names no server")
    has_certificate = bool(user.client_certificate or user.client_certificate_data)
    plugin = user.exec
    for is_wrong, fault in (
        (plugin and user.auth_provider, "exec and auth-provider exclude each other"),
        (has_certificate and not (user.client_key or user.client_key_data), "client-certificate needs a client-key"),
        (user.token and user.username, "token and username exclude each other"),
        (plugin and not plugin.command, "exec names no command"),
        (
            (user.as_uid or user.as_groups or user.as_user_extra) and not user.as_user,
            "impersonation needs the field as, or the flag --as",
        ),
    ):
        if is_wrong:
            raise CredentialsError(f"user {context.user!r}: {fault}" if context.user else fault)


def _absolute[T: msgspec.Struct](holder: T, folder: Path, *names: str) -> T:
    paths = {name: str(folder / path) for name in names if (path := getattr(holder, name))}
    return replace(holder, **paths)


def _without[T: msgspec.Struct](holder: T, *names: str) -> T:
    return replace(holder, **dict.fromkeys(names, ""))


def _merged[T: msgspec.Struct](holder: T, changes: T) -> T:
    return replace(holder, **{name: value for name, value in asdict(changes).items() if value})
