"""PodDisruptionBudgets: the number of allowed disruptions."""

from typing import Any

import pytest
from testkit.drivers.workload_controllers import ControlledObjects, workload

BUDGETS: dict[str, tuple[dict[str, Any], int, int]] = {
    "a least number": ({"minAvailable": 3}, 5, 2),
    "a least share, rounded up": ({"minAvailable": "50%"}, 5, 2),
    "a greatest number missing": ({"maxUnavailable": 1}, 5, 1),
    "a greatest share missing, rounded up": ({"maxUnavailable": "25%"}, 5, 2),
    "one pod is not ready": ({"maxUnavailable": 1}, 4, 0),
    "more are wanted than there are": ({"minAvailable": 9}, 5, 0),
}


@pytest.mark.parametrize(("spec", "running", "allowed"), BUDGETS.values(), ids=BUDGETS)
def test_disruptions(spec: dict[str, Any], running: int, allowed: int) -> None:
    world = ControlledObjects()
    world.create("ReplicaSet", workload("web", replicas=5))
    budget = {"metadata": {"name": "b"}, "spec": {"selector": {"matchLabels": {"app": "web"}}, **spec}}
    world.create("PodDisruptionBudget", budget)
    world.settle()
    world.run(*world.names("Pod")[:running])
    status = world.get("PodDisruptionBudget", "b")["status"]
    assert (status.get("disruptionsAllowed", 0), status["currentHealthy"]) == (allowed, running)
