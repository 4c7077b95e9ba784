"""The predictions of `berth simulate live`, beside a running scheduler."""

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.simulations import run_of

pytestmark = pytest.mark.any_version


@pytest.mark.real
def test_the_scheduler_does_as_predicted(real_scene: Scene) -> None:
    """The nodes differ so much that there are no ties."""
    real_scene.create(a_node("small", cpu="2"), a_node("large", cpu="5"))
    real_scene.create(a_pod("a", cpu="3"), a_pod("b", cpu="700m"), a_pod("c", cpu="6"))
    run = run_of(f"live --kubeconfig {real_scene.cluster.kubeconfig} --until-full web.yaml")
    assert real_scene.pending() == {"a", "b", "c"}
    real_scene.start_scheduler()
    assert real_scene.bound("a", "b") == {each.pod.removeprefix("default/"): each.node for each in run.bound}
    real_scene.unschedulable("c", run.waiting[0].message)
    assert run.filling is not None
    names = [f"web-{number}" for number in range(run.filling.fit)]
    real_scene.create(*(a_pod(name, cpu="600m") for name in names))
    real_scene.bound(*names)
    (last,) = real_scene.create(a_pod("one-too-many", cpu="600m"))
    real_scene.event("FailedScheduling", last)
