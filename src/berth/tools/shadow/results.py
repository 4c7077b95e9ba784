"""`ShadowReport`: the versioned document that `berth shadow` prints."""

from enum import StrEnum
from typing import Final

import msgspec

from berth.tools.explain.document import Part

SHADOW_VERSION: Final = 1
_MOST_UNDECIDED: Final = 0.1  # of the compared decisions; ordinary traffic causes about 1%
_FEW_UNDECIDED: Final = 10  # one burst can cause fewer, which must not fail a short run


class Action(StrEnum):
    """What kube-scheduler has decided for a pod."""

    BINDING = "binding"
    REJECTION = "rejection"
    PREEMPTION = "preemption"


class Verdict(StrEnum):
    """The result of comparing one decision. `VerdictCounts` describes the values."""

    SAME = "same"
    SAMPLED = "sampled"
    RACE = "race"
    HARMLESS = "harmless"
    UNDECIDED = "undecided"
    DIFFERS = "differs"
    SKIPPED = "skipped"


class Reason(StrEnum):
    """Why Berth does not agree with a decision, or why the decision was not compared."""

    INFEASIBLE = "InfeasibleNode"
    SCORE = "LowerScore"
    NOMINATED_NODE = "NominatedNode"
    SCHEDULABLE = "Schedulable"
    MESSAGE = "OtherMessage"
    UNKNOWN_REJECTION = "UnknownRejection"
    PREEMPTS = "WouldPreempt"
    DOES_NOT_PREEMPT = "WouldNotPreempt"
    PREEMPTION_NODE = "OtherPreemptionNode"
    VICTIMS = "OtherVictims"
    PLUGIN_ERROR = "PluginError"
    IMAGE_COUNTS = "StaleImageCounts"
    BATCHING = "OpportunisticBatching"
    PLUGIN_NAMES = "PluginNames"
    CONCURRENT_EVENTS = "ConcurrentEvents"
    UNSEEN_DECISION = "UnseenDecision"
    UNSEEN_STATE = "UnseenState"
    OUTAGE = "Outage"
    EXTENDER = "Extender"
    NO_PROFILE = "NoProfile"
    POD_GROUP = "PodGroup"
    BEHIND = "FellBehind"
    INTERRUPTED = "Interrupted"


class VerdictCounts(msgspec.Struct, frozen=True):
    """The number of decisions with each verdict.

    Attributes:
        same: Berth agrees, in an order of events that the watches allow.
        sampled: Berth knows better nodes, but kube-scheduler's sample may have omitted all of them.
        race: Berth agrees if kube-scheduler saw single concurrent events earlier or later.
        harmless: a known and harmless difference explains the decision.
        undecided: the watches do not show which state kube-scheduler saw.
        differs: Berth decides differently in each state that kube-scheduler may have seen.
        skipped: the decision was not compared.
    """

    same: int
    sampled: int
    race: int
    harmless: int
    undecided: int
    differs: int
    skipped: int

    @property
    def agreeing(self) -> int:
        return self.same + self.sampled + self.race

    @property
    def conclusive(self) -> int:
        return self.agreeing + self.harmless + self.differs

    @property
    def compared(self) -> int:
        return self.conclusive + self.undecided

    @property
    def has_many_undecided(self) -> bool:
        """True if the undecided decisions can hide a real difference."""
        return self.undecided >= _FEW_UNDECIDED and self.undecided > _MOST_UNDECIDED * self.compared


class DecisionCause(Part, frozen=True):
    """The decisions that have the same verdict for the same reason.

    Attributes:
        subject: the plugin, scheduler name or message that the reason refers to, or empty.
        cause: the reason as a sentence.
        examples: the first few pods, each with its details.
    """

    verdict: Verdict
    reason: Reason
    subject: str
    cause: str
    count: int
    examples: tuple[str, ...]


class ScoringHint(Part, frozen=True):
    """Another scoring strategy of NodeResourcesFit explains kube-scheduler's bindings better than the configured one.

    Attributes:
        bindings: the number of bindings that were scored with both strategies.
        best: in how many of them kube-scheduler chose one of Berth's best nodes.
        best_with_strategy: the same number with *strategy*.
        config: a configuration file that sets *strategy*.
        is_partial: *strategy* leaves many bindings unexplained, so kube-scheduler's scoring only resembles it.
    """

    scheduler_name: str
    strategy: str
    bindings: int
    best: int
    best_with_strategy: int
    config: str
    is_partial: bool = False


class SamplingTest(Part, frozen=True):
    """Whether kube-scheduler's sample of the nodes explains the verdicts `sampled`.

    Attributes:
        bindings: the number of accepted bindings for which the sample has omitted feasible nodes.
        missed: in how many of them Berth knows a better node.
        expected: the most that sampling explains, on average.
        repeated: in how many of them the same better node was missed too often in a row.
    """

    bindings: int
    missed: int
    expected: int
    repeated: int
    is_explained: bool


class Effect(StrEnum):
    """How the second configuration changes the result for a pod."""

    OTHER_NODE = "OtherNode"
    PENDING = "Pending"
    SCHEDULED = "Scheduled"
    PREEMPTS = "WouldPreempt"
    DOES_NOT_PREEMPT = "WouldNotPreempt"
    OTHER_VICTIMS = "OtherVictims"
    ERROR = "Error"


class PreviewChange(Part, frozen=True):
    """The decisions on which the second configuration has the same effect, and the first few pods."""

    effect: Effect
    count: int
    examples: tuple[str, ...]


class Preview(Part, frozen=True):
    """Berth with the second configuration against Berth with the first, in the state of each *compared* decision."""

    compared: int
    changes: tuple[PreviewChange, ...]


class ShadowReport(Part, frozen=True):
    """The result of `berth shadow`.

    Attributes:
        nodes: the number of nodes at the end.
        decisions: the verdicts by action. *total* has their sums.
        causes: the reasons for the verdicts differs, harmless, undecided and skipped, in this order.
        candidate: the effect of a second configuration.
        unsupported: what the cluster seems to use, and Berth or this command lacks.
        sampling: absent unless kube-scheduler has scored only a sample of the nodes.
        inconclusive: the reasons why the run does not show that Berth agrees, even if few decisions differ.
        cpu_seconds: the CPU time of this command after its first lists.
    """

    version: int
    nodes: int
    total: VerdictCounts
    decisions: dict[Action, VerdictCounts]
    causes: tuple[DecisionCause, ...]
    scoring: ScoringHint | None
    candidate: Preview | None
    unsupported: tuple[str, ...]
    notes: tuple[str, ...]
    watched_seconds: float
    cpu_seconds: float
    peak_mib: int = msgspec.field(name="peakMiB")
    sampling: SamplingTest | None = None
    inconclusive: tuple[str, ...] = ()
