"""Namespaces: create the ServiceAccount `default` in each.

Source: k8s pkg/controller/serviceaccount/serviceaccounts_controller.go.
"""

from datetime import datetime

from berth.api.json_objects import JsonObject
from berth.simulated.controllers.plan import Plan
from berth.simulated.controllers.pods import is_terminating
from berth.simulated.controllers.state import ControllerCache


def reconcile(namespace: JsonObject, state: ControllerCache, now: datetime) -> Plan:
    """Create the ServiceAccount if it is missing."""
    plan = Plan("Namespace", namespace, state, now)
    name = namespace["metadata"]["name"]
    if not is_terminating(namespace) and state.get("ServiceAccount", name, "default") is None:
        plan.create("ServiceAccount", {"metadata": {"name": "default", "namespace": name}})
    return plan
