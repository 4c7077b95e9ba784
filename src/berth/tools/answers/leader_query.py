"""Asks the leading scheduler about one pod.

This module must not import the scheduler core, so that `kubectl why` can show the leader's cause before that import.
"""

import asyncio
from typing import NamedTuple
from urllib.parse import quote

import msgspec
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.kube.errors import ApiError, TransportError
from berth.simulated.worlds.snapshot import InputError
from berth.tools.answers.pod_names import Named
from berth.tools.copies.options import CopyOptions
from berth.tools.explain.document import VERSION, Explanation
from berth.tools.sources.leader import NoLeaderError


class LeaderReply(NamedTuple):
    """The leader's explanation or the reason why there is none, and the pod, if the API server has returned it."""

    explanation: Explanation | NoLeaderError
    pod: Pod | None
    leader_name: str = ""

    def narrowed(self, options: CopyOptions) -> CopyOptions:
        """Return the *options* with the leader of the pod's own scheduler, so that a copy gets that leader's rules."""
        return options.for_scheduler(self.pod.spec.scheduler_name) if self.pod else options


def ask_leader(options: CopyOptions, named: Named, query: str = "", *, is_beside: bool = False) -> LeaderReply:
    """Ask the leader of a pod's scheduler to explain the pod. Raises `InputError` if the API server does not answer.

    With *is_beside*, a Berth beside kube-scheduler answers for the pods of kube-scheduler too.
    """
    return asyncio.run(_ask(options, named, query, is_beside=is_beside))


async def _ask(options: CopyOptions, named: Named, query: str, *, is_beside: bool) -> LeaderReply:
    namespace = quote(named.namespace, safe="")
    name = quote(named.name, safe="")
    async with options.connection.session() as session:
        try:
            body = await session.request("GET", f"/api/v1/namespaces/{namespace}/pods/{name}")
            pod = msgspec.json.decode(body, type=Pod)
        except TransportError as error:
            raise InputError(f"API server {session.server}: {error}") from error
        except (ApiError, msgspec.DecodeError) as error:  # the lists may have the pod, or a similar name
            return LeaderReply(NoLeaderError(f"the pod cannot be read: {error}"), None)
        if pod.metadata.deletion_timestamp and pod.spec.node_name:  # its conditions and those of its node tell more
            return LeaderReply(NoLeaderError("the pod is terminating"), pod)
        choice = options.for_scheduler(pod.spec.scheduler_name).leader
        try:
            leader = await (choice.find_for_copy if is_beside else choice.find)(session)
            reported = await leader.read(f"/explain/{namespace}/{name}{query}", Explanation)
        except NoLeaderError as error:
            return LeaderReply(error, pod)
    if reported.version != VERSION:
        mismatch = f"{leader.name} answers in version {reported.version}, and this release reads {VERSION}"
        return LeaderReply(NoLeaderError(mismatch), pod)
    return LeaderReply(replace(reported, source=f"the leader {leader.name}; {reported.source}"), pod, leader.name)
