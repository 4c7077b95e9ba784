"""Reads one namespace, for a user who may not list the cluster."""

import asyncio

from berth.kube.errors import ForbiddenError, NotFoundError, TransportError
from berth.simulated.controllers.state import Id
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.answers.pod_arguments import no_such_pod
from berth.tools.sources.connection import Connection
from berth.tools.sources.live import read_namespace


def read_own_namespace(connection: Connection, namespace: str, pod_name: str = "", asked: Id | None = None) -> Snapshot:
    """Read one namespace from the API server. Raises `InputError` and `KubeError`."""
    return asyncio.run(_read(connection, namespace, pod_name, asked))


async def _read(connection: Connection, namespace: str, pod_name: str, asked: Id | None) -> Snapshot:
    async with connection.session() as session:
        try:
            return await read_namespace(session, namespace, pod_name, asked)
        except ForbiddenError as error:
            hint = "" if pod_name else "\nIf you may get a pod, ask about it by its name."
            refusal = f'you may not read the pods of the namespace "{namespace}": {error.message}'
            raise InputError(f"{refusal}\n-n names another namespace.{hint}") from error
        except NotFoundError as error:
            raise InputError(no_such_pod(namespace, pod_name)) from error
        except TransportError as error:
            raise InputError(f"API server {session.server}: {error}") from error
