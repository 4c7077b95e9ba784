"""Connects a command to the cluster and the namespace that its flags name."""

from argparse import Namespace
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from berth.cli.connection_flags import credential_source, default_namespace
from berth.kube.credentials import CredentialKeeper, Credentials, CredentialSource, load_credentials
from berth.kube.errors import CredentialsError
from berth.kube.session import ApiSession
from berth.kube.transport import LONGEST_REQUEST_S
from berth.kube.urls import without_login


def namespace_of(args: Namespace) -> str:
    """Return the namespace from ``--namespace``, or else from the kubeconfig's context."""
    if args.namespace:
        return str(args.namespace)
    try:
        return default_namespace(args) or "default"
    except CredentialsError:  # files need no cluster, and `open_session` reports the error
        return "default"


@asynccontextmanager
async def open_session(args: Namespace, *, is_attended: bool = True) -> AsyncIterator[ApiSession]:
    """Open a session with the API server. All sessions of a command share one login, so the user is asked once.

    A renewal reads the kubeconfig again. If the user has switched to another cluster, the command stays with its own.
    See `Kubeconfig` for *is_attended*.
    """

    async def renew(source: CredentialSource) -> Credentials:
        renewed = await load_credentials(source)
        if renewed.server != args.credentials.server:
            wanted = without_login(args.credentials.server)
            found = without_login(renewed.server)
            raise CredentialsError(f"{source}: want the server {wanted}, got {found}")
        args.credentials = renewed
        return renewed

    if "credentials" not in args:
        first = credential_source(args, is_attended=is_attended)
        args.credentials = await load_credentials(first)
        args.context = first.read().name
    keeper = CredentialKeeper(credential_source(args, is_attended=is_attended), args.credentials, load=renew)
    # On a slow line, a list may take all the time that the API server grants.
    async with ApiSession(keeper, timeout_s=args.request_timeout or LONGEST_REQUEST_S, retries_reads=True) as session:
        yield session
