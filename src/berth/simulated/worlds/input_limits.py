"""The limits on what one command reads from files, and on the pods that those files may make a simulation create."""

import math
from typing import Final, Literal, NamedTuple

LimitName = Literal["bytes", "objects", "pods", "completions"]
FLAG: Final = "--input-limit"

_SUBJECTS: Final[dict[LimitName, str]] = {
    "bytes": "after unpacking",
    "objects": "objects",
    "pods": "pods that new workloads want at once",
    "completions": "completions of Jobs",
}


class InputLimits(NamedTuple):
    """The defaults admit an export of the largest cluster that Kubernetes supports: 5000 nodes with 150 000 pods.

    Attributes:
        bytes: of all files together, after unpacking. Such an export has about 1.8 GB as JSON.
        objects: of all files together. A line of a table and a member of an archive count as objects too.
        pods: the replicas and the parallelism of all new workloads that arrive at the same time.
        completions: the pods that all Jobs run, one after another, in a simulation without an end time.
    """

    bytes: float = 3 << 30
    objects: float = 1_000_000
    pods: float = 150_000
    completions: float = 1_000_000

    def excess(self, name: LimitName, amount: float) -> str:
        """Return the text of an error if *amount* exceeds the limit *name*, or else an empty string."""
        limit = getattr(self, name)
        if amount <= limit:
            return ""
        shown = f"{limit / 2**20:.7g} MiB" if name == "bytes" else limit
        return f"the input exceeds the limit of {shown} {_SUBJECTS[name]}; to raise it, give {FLAG} {name}=QUANTITY"


DEFAULT_LIMITS: Final = InputLimits()
NO_LIMITS: Final = InputLimits(math.inf, math.inf, math.inf, math.inf)
