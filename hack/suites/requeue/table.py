"""All scenarios: pod blocked by X; Y wakes it; Z must not."""

from collections.abc import Mapping

from hack.suites.requeue.devices_table import DEVICES_TABLE
from hack.suites.requeue.nodes_table import NODES_TABLE
from hack.suites.requeue.preemption_table import PREEMPTION_TABLE
from hack.suites.requeue.relations_table import RELATIONS_TABLE
from hack.suites.requeue.steps import Scenario
from hack.suites.requeue.volumes_table import VOLUMES_TABLE

TABLE: Mapping[str, Scenario] = {
    **NODES_TABLE,
    **RELATIONS_TABLE,
    **VOLUMES_TABLE,
    **DEVICES_TABLE,
    **PREEMPTION_TABLE,
}
