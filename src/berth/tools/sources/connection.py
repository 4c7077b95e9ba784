"""`Connection`: the cluster and the login that kubectl's flags and the kubeconfig name.

Source: k8s cli-runtime pkg/genericclioptions/config_flags.go.
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from msgspec.structs import replace

from berth.kube.credentials import (
    SERVICE_ACCOUNT_TOKEN,
    CredentialKeeper,
    Credentials,
    CredentialSource,
    InCluster,
    Kubeconfig,
    load_credentials,
)
from berth.kube.errors import CredentialsError
from berth.kube.kubeconfig_reader import Overrides
from berth.kube.session import ApiSession
from berth.kube.transport import LONGEST_REQUEST_S
from berth.kube.urls import without_login
from berth.simulated.worlds.snapshot import InputError
from berth.tools.sources.example import EXAMPLE


class Connection:
    """A command's way to its cluster. Nothing is read before the first use, because files need no cluster.

    *namespace* and *timeout_s* are empty or 0 unless a flag gives them. *explain_command* is ``berth explain`` as this
    user would type it.
    """

    def __init__(
        self, kubeconfig: str, overrides: Overrides, namespace: str, timeout_s: float, explain_command: str
    ) -> None:
        self._kubeconfig = kubeconfig
        self._overrides = overrides
        self._namespace = namespace
        self._timeout_s = timeout_s
        self._explain_command = explain_command
        self._credentials: Credentials | None = None

    @property
    def cluster_name(self) -> str:
        """The context or the server that the command has talked to. Empty if it has read only files."""
        if self._credentials is None:
            return ""
        return self._overrides.context_name or without_login(self._credentials.server)

    def namespace(self) -> str:
        """Return the namespace of the flag, or else of the context, or of the pod that the command runs in."""
        try:
            return self._namespace or self._default_namespace() or "default"
        except CredentialsError:  # files need no cluster, and `session` reports the error
            return "default"

    def _default_namespace(self) -> str:
        if not self._uses_service_account():
            return self.credential_source().read().namespace
        file = Path(SERVICE_ACCOUNT_TOKEN).with_name("namespace")
        in_file = file.read_text("utf-8").strip() if os.access(file, os.R_OK) else ""
        return os.environ.get("POD_NAMESPACE") or in_file

    @asynccontextmanager
    async def session(self, *, is_attended: bool = True) -> AsyncIterator[ApiSession]:
        """Open a session with the API server. All sessions share one login, so the user is asked once.

        See `Kubeconfig` for *is_attended*.
        """
        if self._credentials is None:
            first = self.credential_source(is_attended=is_attended)
            self._credentials = await load_credentials(first)
            self._overrides = replace(self._overrides, context_name=first.read().name)
        keeper = CredentialKeeper(self.credential_source(is_attended=is_attended), self._credentials, load=self._renew)
        # On a slow line, a list may take all the time that the API server grants.
        async with ApiSession(keeper, timeout_s=self._timeout_s or LONGEST_REQUEST_S, retries_reads=True) as session:
            yield session

    async def _renew(self, source: CredentialSource) -> Credentials:
        """Read the kubeconfig again. If the user has switched to another cluster, the command stays with its own."""
        renewed = await load_credentials(source)
        if self._credentials and renewed.server != self._credentials.server:
            wanted = without_login(self._credentials.server)
            raise CredentialsError(f"{source}: want the server {wanted}, got {without_login(renewed.server)}")
        self._credentials = renewed
        return renewed

    def credential_source(self, *, is_attended: bool = False) -> Kubeconfig:
        """Return the kubeconfig files with the flags' overrides, or in a pod without either, its service account.

        Raises:
            CredentialsError: nothing names a cluster.
        """
        overrides = self._overrides
        paths = self._kubeconfig_paths()
        if paths and not self._uses_service_account():
            return Kubeconfig(paths[0], tuple(paths[1:]), overrides, is_attended)
        if overrides.user.as_groups and not overrides.user.as_user:
            raise InputError(f"--as-group {overrides.user.as_groups[0]} needs --as")
        if self._uses_service_account():
            overrides = InCluster().below(overrides)
        elif not overrides.cluster.server:
            raise CredentialsError(
                f"no cluster: there is no kubeconfig {_usual_paths()}; give --kubeconfig, or read files instead. To "
                f"try Berth without a cluster, name the source '{EXAMPLE}': {self._explain_command} indexer {EXAMPLE}"
            )
        return Kubeconfig("", (), overrides, is_attended)

    def _kubeconfig_paths(self) -> list[str]:
        return [self._kubeconfig] if self._kubeconfig else usual_kubeconfigs()

    def _uses_service_account(self) -> bool:
        flags = self._overrides
        names_another = flags.cluster.server or flags.context_name or flags.cluster_name or flags.user_name
        if names_another or self._kubeconfig or not os.environ.get("KUBERNETES_SERVICE_HOST"):
            return False
        return not any(each.is_fifo() or each.stat().st_size for each in map(Path, self._kubeconfig_paths()))


def usual_kubeconfigs() -> list[str]:
    """The files that kubectl reads without ``--kubeconfig``, as far as they exist."""
    paths = _usual_paths().split(os.pathsep)
    return [each for each in paths if os.access(each, os.F_OK) and not Path(each).is_dir()]


def _usual_paths() -> str:
    return os.environ.get("KUBECONFIG") or str(Path.home() / ".kube" / "config")
