"""The flags that choose the running scheduler."""

import os
from argparse import ArgumentParser, Namespace

from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.kube.session import ApiSession
from berth.tools.explain.released_phrases import WITHOUT_LEADER
from berth.tools.sources.leader import SYSTEM, Leader, NoLeaderError, NotInstalledError, find_leader


def add_leader_options(parser: ArgumentParser) -> None:
    add = parser.add_argument_group("the running Berth").add_argument
    add(
        "--leader-namespace",
        default=os.environ.get("BERTH_LEADER_NAMESPACE") or SYSTEM,
        metavar="NAME",
        help=f"the namespace of Berth's pods. Default: $BERTH_LEADER_NAMESPACE, then {SYSTEM}",
    )
    add(
        "--scheduler-name",
        default="",
        metavar="NAME",
        help="a profile name, to choose among several Berth installations",
    )
    add("--no-leader", action="store_true", help="do not ask the leader; talk to the API server only")


async def leader_of(args: Namespace, session: ApiSession) -> Leader:
    """Find the leader that the flags select. Raises `NoLeaderError`."""
    if args.no_leader:
        raise NoLeaderError("--no-leader was given")
    return await find_leader(session, args.leader_namespace, args.scheduler_name)


async def leader_for_copy(args: Namespace, session: ApiSession) -> Leader:
    """Find the leader whose configuration a copy of the cluster should use.

    For a pod of kube-scheduler, a Berth that runs as a second scheduler counts too, because both use the same nodes.
    """
    try:
        return await leader_of(args, session)
    except NotInstalledError:
        if args.scheduler_name != DEFAULT_SCHEDULER_NAME:
            raise
    return await find_leader(session, args.leader_namespace)


def without_leader(args: Namespace, error: NoLeaderError) -> str:
    """Return the remark "(without the leader: ...)" for a source's name, or nothing if no leader is expected."""
    is_expected = args.leader_namespace != SYSTEM or args.scheduler_name not in ("", DEFAULT_SCHEDULER_NAME)
    is_usual = args.no_leader or (isinstance(error, NotInstalledError) and not is_expected)
    return "" if is_usual else f" ({WITHOUT_LEADER}: {error})"
