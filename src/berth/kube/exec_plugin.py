"""Runs the exec plugin of a kubeconfig: a program that prints credentials.

Its stdout is secret and never quoted. If a user waits for the command, the plugin gets the user's stderr and terminal,
and all the time it needs: it may show a code, or ask for one. Else its stderr is quoted in the error or in the log.

The API versions v1 and v1beta1 work. Under `berth run`, `doctor` and `operator`, a plugin gets no input, and must end
within 60 seconds. A plugin is used only if the kubeconfig's user has no other credentials.

Source: k8s client-go plugin/pkg/client/auth/exec/exec.go and pkg/apis/clientauthentication/v1/types.go.
"""

import asyncio
import datetime as dt
import logging
import os
import shutil
import subprocess
from typing import Any

import msgspec

from berth.api.documents import TextError
from berth.kube.errors import CredentialsError, CredentialsPendingError
from berth.kube.kubeconfig_reader import ExecConfig, load_yaml

_LOG = logging.getLogger(__name__)

_VERSIONS = ("client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1")
_TIMEOUT_S = 60.0  # without a user, a plugin may wait for a login that never comes
_LAST_OUTPUT_S = 0.2  # after the plugin's end; a browser that it started may hold its pipes open for hours
_STDIN, _STDOUT, _STDERR = range(3)
_TEXT_LIMIT = 1000  # characters of a plugin's stderr that fit into an error or a log line


class PluginStatus(msgspec.Struct, frozen=True, rename="camel"):
    """The credentials of a plugin: a token, a certificate with its key, or both."""

    token: str = ""
    client_certificate_data: str = ""
    client_key_data: str = ""
    expiration_timestamp: dt.datetime | None = None


class _Answer(msgspec.Struct, frozen=True, rename="camel"):
    api_version: str = ""
    status: PluginStatus | None = None


class _Child(asyncio.SubprocessProtocol):
    """Collects a plugin's output, and reports the plugin's exit separately from the closing of its pipes."""

    def __init__(self) -> None:
        self.output = {_STDOUT: bytearray(), _STDERR: bytearray()}
        self.exited: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.closed: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        self.output[fd] += data

    def process_exited(self) -> None:
        self.exited.set_result(None)

    def connection_lost(self, _: Exception | None) -> None:
        self.closed.set_result(None)


async def run_plugin(plugin: ExecConfig, cluster: dict[str, Any], *, is_attended: bool) -> PluginStatus:
    """Run *plugin* and return its credentials.

    Args:
        plugin: the kubeconfig's ``exec`` entry.
        cluster: passed to the plugin if ``provideClusterInfo`` is set.
        is_attended: a user waits for the command.

    Raises:
        CredentialsPendingError: the plugin failed; a later attempt may succeed.
        CredentialsError: the kubeconfig asks for something that is not supported.
    """
    if plugin.api_version not in _VERSIONS:
        raise CredentialsError(f"exec: apiVersion {plugin.api_version!r} is none of {', '.join(_VERSIONS)}")
    is_interactive = is_attended and plugin.interactive_mode != "Never" and os.isatty(_STDIN)
    if plugin.interactive_mode == "Always" and not is_interactive:
        raise CredentialsError("exec: interactiveMode is Always, but there is no terminal")
    spec: dict[str, Any] = {"interactive": is_interactive}
    if plugin.provide_cluster_info:
        spec["cluster"] = cluster
    exec_info = {"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec}
    environment = {
        **os.environ,
        **{variable.name: variable.value for variable in plugin.env},
        "KUBERNETES_EXEC_INFO": msgspec.json.encode(exec_info).decode(),
    }
    output = await _output_of(plugin, environment, is_attended=is_attended, is_interactive=is_interactive)
    return _status_of(plugin, output)


async def _output_of(
    plugin: ExecConfig, environment: dict[str, str], *, is_attended: bool, is_interactive: bool
) -> bytes:
    try:
        process, child = await asyncio.get_running_loop().subprocess_exec(
            _Child,
            shutil.which(plugin.command) or plugin.command,  # Berth's PATH counts, even if the plugin gets another
            *plugin.args,
            env=environment,
            stdin=None if is_interactive else subprocess.DEVNULL,
            stderr=None if is_attended else subprocess.PIPE,
        )
    except OSError as error:
        hint = f"; {plugin.install_hint.strip()}" if plugin.install_hint else ""
        raise CredentialsPendingError(f"exec {plugin.command}: {error.strerror}{hint}") from error
    except ValueError as error:
        raise CredentialsError(f"exec {plugin.command}: args or env: {error}") from error
    try:
        is_done, _ = await asyncio.wait([child.exited], timeout=None if is_attended else _TIMEOUT_S)
        await asyncio.wait([child.closed], timeout=_LAST_OUTPUT_S)
    finally:
        process.close()  # kills the plugin if it still runs
        await asyncio.wait([child.closed])
    stderr = " ".join(child.output[_STDERR].decode("utf-8", "replace").split())[-_TEXT_LIMIT:]
    if process.get_returncode() != 0 or not is_done:
        fault = f"ended with {process.get_returncode()}" if is_done else f"not done within {_TIMEOUT_S:.0f} s"
        raise CredentialsPendingError(": ".join(filter(None, (f"exec {plugin.command}", fault, stderr))))
    if stderr:
        _LOG.info("exec %s: %s", plugin.command, stderr)
    return bytes(child.output[_STDOUT])


def _status_of(plugin: ExecConfig, output: bytes) -> PluginStatus:
    try:
        answer = msgspec.convert(load_yaml(output), _Answer)
    except msgspec.ValidationError, TextError:
        raise CredentialsPendingError(f"exec {plugin.command}: printed no ExecCredential") from None
    status = answer.status
    if answer.api_version != plugin.api_version:
        fault = f"answered in {answer.api_version!r}, asked for {plugin.api_version!r}"
    elif status is None or not (status.token or status.client_certificate_data or status.client_key_data):
        fault = "handed out neither a token nor a certificate"
    elif bool(status.client_certificate_data) != bool(status.client_key_data):
        fault = "handed out only one of certificate and key"
    else:
        return status
    raise CredentialsPendingError(f"exec {plugin.command}: {fault}")
