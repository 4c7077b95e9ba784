"""Re-exports the core's constants and pure functions that tools and metrics need to agree with the scheduler."""

from berth.core.cluster.reservations.node_reservations import RECOVERY_RESERVATION_S
from berth.core.cluster.table.slots import free_amounts
from berth.core.queueing.queue import BACKOFF, UNSCHEDULABLE
from berth.core.scheduling.cache_audit import LABELS as AUDIT_LABELS
from berth.core.scheduling.cache_audit import NOMINATION as AUDIT_NOMINATION
from berth.core.scheduling.cache_audit import OUTDATED as AUDIT_OUTDATED
from berth.core.scheduling.core_state import request_rules
from berth.core.scheduling.groups.group_binding import POLICY_ANNOTATION
from berth.core.search.condition_reasons import OWN_CONDITION_REASONS, WAITING_FOR_OTHER_SCHEDULER, WAITING_FOR_WATCH
from berth.core.search.gangs.cycle_types import GROUP_UNSCHEDULABLE
from berth.core.search.gangs.failure_messages import REJECTED_BY_PLUGIN
from berth.core.search.gangs.fit_upper_bounds import MAX_SHAPES, by_spec, shape_of
from berth.core.search.nodes.diagnosis import left_out
from berth.core.search.nodes.find_nodes import adaptive_percentage, num_feasible_nodes_to_find
from berth.core.search.nodes.score_cache import draw

__all__ = [
    "AUDIT_LABELS",
    "AUDIT_NOMINATION",
    "AUDIT_OUTDATED",
    "BACKOFF",
    "GROUP_UNSCHEDULABLE",
    "MAX_SHAPES",
    "OWN_CONDITION_REASONS",
    "POLICY_ANNOTATION",
    "RECOVERY_RESERVATION_S",
    "REJECTED_BY_PLUGIN",
    "UNSCHEDULABLE",
    "WAITING_FOR_OTHER_SCHEDULER",
    "WAITING_FOR_WATCH",
    "adaptive_percentage",
    "by_spec",
    "draw",
    "free_amounts",
    "left_out",
    "num_feasible_nodes_to_find",
    "request_rules",
    "shape_of",
]
