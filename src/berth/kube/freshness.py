"""Decides whether a reflector's copy is *fresh*, which means that it lacks only the changes that are in transit.

A watch shares its connection with the lease and the writes. So a fresh copy stays fresh while its watch is open. It
also stays fresh if the watch ends on time or after a GOAWAY, and reopens at once. Anything else is an *interruption*.

After an interruption, the reflector reads the collection's revision with a consistent read, and watches from its own
version. That watch has *settled* when it has been open long enough to replay the missed changes. The copy is then fresh
again as soon as there is one of these *proofs*:

- The copy has reached the revision, by an event, a bookmark or a list.
- The interruption was only the end of an idle stream, and the new watch has had nothing to replay. The copy was fresh a
  moment ago, and the server that has just answered the read would send a missed change at once. Proxies cut idle
  streams all the time, and waiting for a bookmark would hold pods for up to two seconds after each cut.

Kubernetes guarantees no bookmarks, and sends none without the watch cache. So the reflector lists again if two
short watches bring no proof. If the server is known to send no bookmarks, these watches are shorter, and a kind that
fits one page is listed at once.

The watch cache sends a bookmark only if its revision is newer than the version at which the watch began. So a quiet
kind may get none from a healthy server. A bookmark is due only if a consistent read has just advanced the cache.
"""

from collections.abc import Callable
from typing import Final

from berth.api.number_parsing import is_older

_LONG_WATCH_S: Final = 300  # and up to twice as long, as in client-go
_BOOKMARK_WATCH_S: Final = 3  # the shortest with a bookmark, which the server sends two seconds before the end
_EVENT_WATCH_S: Final = 1  # the shortest of all
_WATCHES_FOR_PROOF: Final = 2


class Freshness:
    """The state of the proof for one kind. *changed* is called whenever `is_fresh` changes.

    Attributes:
        is_fresh: see the module.
        revision: the revision of a consistent read since the last interruption, or empty.
    """

    def __init__(self, changed: Callable[[], None]) -> None:
        self.is_fresh = False
        self.revision = ""
        self._lacks_bookmarks = False  # True if a bookmark that was due for a proof did not come
        self._changed = changed
        self._may_resume = False  # True if a watch without a replay is proof enough
        self._unproven_watches = 0
        self._has_listed = False  # since the copy was last fresh; a watch that keeps failing must not cause many lists

    def needs_list(self, *, fits_one_page: bool) -> bool:
        """True if a list is the quickest proof that is left."""
        if self.is_fresh or self._may_resume:
            return False
        if self._lacks_bookmarks and fits_one_page and not self._has_listed:
            return True
        return self._unproven_watches >= _WATCHES_FOR_PROOF

    def has_reached(self, version: str) -> bool:
        """True if a copy at *version* has all changes up to `revision`."""
        return version == self.revision or is_older(self.revision, version)

    def watch_timeout_s(self, chance: float) -> int:
        """Return the length of the next watch. *chance* is in [0, 1), and keeps watches from ending together."""
        if self.is_fresh:
            return round(_LONG_WATCH_S * (1 + chance))
        return _EVENT_WATCH_S if self._lacks_bookmarks else _BOOKMARK_WATCH_S

    def interrupt(self, *, may_resume: bool = False) -> None:
        """Require a new proof. *may_resume* says that a healthy stream has ended on a healthy connection."""
        self._may_resume = may_resume and self.is_fresh
        self.revision = ""
        if self.is_fresh:
            self.is_fresh = False
            self._changed()

    def check(self, started_from: str, version: str) -> None:
        """Look for a proof in a settled watch, which has moved the copy from *started_from* to *version*."""
        if self.revision and (self.has_reached(version) or (self._may_resume and version == started_from)):
            self.confirm()
        self._may_resume = False

    def confirm(self) -> None:
        """Mark the copy as fresh."""
        self._unproven_watches = 0
        self._has_listed = False
        if not self.is_fresh:
            self.is_fresh = True
            self._changed()

    def note_list(self, revision: str) -> None:
        """Take note of a whole list. *revision* is empty if the list was interrupted."""
        self.revision = revision
        self._has_listed = True
        self._unproven_watches = 0

    def note_bookmark(self) -> None:
        self._lacks_bookmarks = False

    def note_watch_ended(self, *, has_missed_bookmark: bool) -> None:
        """Take note of a watch that has worked. *has_missed_bookmark* says that it ended or timed out without one."""
        if not self.is_fresh:
            self._lacks_bookmarks |= has_missed_bookmark
            self._unproven_watches += 1
