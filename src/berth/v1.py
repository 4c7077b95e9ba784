"""The interface for plugins. The names in `__all__` are public, and a break needs an upgrade step in the changelog.

A plugin runs in the scheduler's process, with its memory, credentials and permissions. Berth limits the damage
from a plugin's bugs, but does not protect against a malicious plugin.
"""

from msgspec import Meta

from berth.api.durations import Duration
from berth.core.extending.api_client import Api, ApiError
from berth.core.extending.device_demand import Shape
from berth.core.extending.device_views import Device
from berth.core.extending.group_views import Placement, PodGroup
from berth.core.extending.node_arrays import Nodes
from berth.core.extending.permissions import Permission
from berth.core.extending.plugin_base import Args, Plugin, Waiting
from berth.core.extending.plugin_results import (
    SKIP,
    Answer,
    Refusals,
    ScoreArray,
    Scores,
    evict,
    not_before,
    only,
    pending,
    unresolvable,
    wait,
)
from berth.core.extending.preemption_protection import PreemptionArgs
from berth.core.extending.timers import timer
from berth.core.extending.views import Node, Object, Pod, quantity
from berth.core.extending.watches import Event, Watch
from berth.core.plugins.dynamic_resources.inventory import DeviceRequest

__all__ = [
    "SKIP",
    "Answer",
    "Api",
    "ApiError",
    "Args",
    "Device",
    "DeviceRequest",
    "Duration",
    "Event",
    "Meta",
    "Node",
    "Nodes",
    "Object",
    "Permission",
    "Placement",
    "Plugin",
    "Pod",
    "PodGroup",
    "PreemptionArgs",
    "Refusals",
    "ScoreArray",
    "Scores",
    "Shape",
    "Waiting",
    "Watch",
    "evict",
    "not_before",
    "only",
    "pending",
    "quantity",
    "timer",
    "unresolvable",
    "wait",
]
