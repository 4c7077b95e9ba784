"""`LeaderChoice`: which running Berth a command asks."""

import msgspec

from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.kube.session import ApiSession
from berth.tools.sources.leader import SYSTEM, Leader, NoLeaderError, NotInstalledError, find_leader


class LeaderChoice(msgspec.Struct, frozen=True):
    """The *namespace* of Berth's pods, and a profile name that chooses among several installations there."""

    namespace: str = SYSTEM
    scheduler_name: str = ""
    is_off: bool = False

    async def find(self, session: ApiSession) -> Leader:
        """Raises `NoLeaderError`."""
        if self.is_off:
            raise NoLeaderError("--no-leader was given")
        return await find_leader(session, self.namespace, self.scheduler_name)

    async def find_for_copy(self, session: ApiSession) -> Leader:
        """Find the leader whose configuration a copy of the cluster should use.

        For a pod of kube-scheduler, a Berth that runs as a second scheduler counts too, as both use the same nodes.
        """
        try:
            return await self.find(session)
        except NotInstalledError:
            if self.scheduler_name != DEFAULT_SCHEDULER_NAME:
                raise
        return await find_leader(session, self.namespace)

    def remark(self, error: NoLeaderError) -> str:
        """Return the remark "(without the leader: ...)" for a source's name, or nothing if no leader is expected."""
        is_expected = self.namespace != SYSTEM or self.scheduler_name not in ("", DEFAULT_SCHEDULER_NAME)
        is_usual = self.is_off or (isinstance(error, NotInstalledError) and not is_expected)
        return "" if is_usual else f" (without the leader: {error})"
