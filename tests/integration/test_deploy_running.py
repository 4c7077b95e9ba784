"""The effects of removing a permission from a running scheduler."""

from collections.abc import Callable, Iterator

import pytest
from testkit.live.deployed import Deployed, DeployedScheduler, manifest
from testkit.live.device_claims import claims
from testkit.live.manifests import a_node, a_pod
from testkit.live.permissions import (
    ASSIGN_VOLUME,
    BIND,
    CLAIM,
    EVENT,
    EVICT,
    FINALIZE,
    GATES_OF_RIGHTS,
    GIVE,
    GIVE_FOR_GOOD,
    OURS,
    READ_POD,
    READS,
    REVIEW_ACCESS,
    REVIEW_TOKENS,
    SELECT,
    SERIES,
    STATUS,
    TRY_CALLER_POLICY,
    UNCLAIM,
    caller_token,
    contested_node,
    contested_pod,
    gpus,
    not_used,
    pod_asking_for_device,
    pod_refused_again_and_again,
    pod_with_claim,
    pod_with_device,
    pod_with_left_over_claim,
    scrape,
    series,
    storage,
    until_message,
    until_refused,
)
from testkit.live.scene import Scene, condition_of
from testkit.servers.audit_log import Audit, Permission
from testkit.servers.client import ApiClient, ApiError
from testkit.servers.clusters import RealCluster
from testkit.servers.gates import skip_without
from testkit.servers.scheduler import LEADING

from berth.api.json_objects import JsonObject
from berth.core.framework.preemption.eligibility import UNDELETABLE

pytestmark = pytest.mark.timeout(300)


# The leader has to outlive restarts of the API server.
LONG = {"leaseDuration": "300s", "renewDeadline": "200s", "retryPeriod": "2s"}


@pytest.fixture(scope="module")
def resident(
    deployed: Deployed, real_cluster: RealCluster, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[DeployedScheduler]:
    """A scheduler that runs on while rights are taken away from it."""
    scene = Scene(real_cluster, tmp_path_factory.mktemp("resident"))
    running = deployed.start(scene, LONG)
    running.process.wait_log(LEADING)
    yield running
    scene.close()


@pytest.fixture
def served(real_scene: Scene, resident: DeployedScheduler) -> Scene:
    real_scene.watch_over(resident.process)
    return real_scene


def test_without_the_right_to_bind_the_pods_condition_has_the_error(deployed: Deployed, served: Scene) -> None:
    served.create(a_node("node-a"))
    with deployed.lacking(served, BIND):
        served.create(a_pod("web", schedulerName=OURS))
        condition = until_message(served, "web", 'cannot create resource "pods/binding"')
        assert condition["reason"] == "SchedulerError"
        assert served.placements() == {}
    served.bound("web")


# the missing permission -> the class of a claim that needs it
VOLUME_WRITES = {
    "which claim a volume is assigned to": (ASSIGN_VOLUME, "there"),
    "for which node a volume is to be made": (SELECT, "made"),
}


@pytest.mark.parametrize(("permission", "class_name"), VOLUME_WRITES.values(), ids=VOLUME_WRITES)
def test_without_the_right_to_bind_volumes_the_pods_condition_has_the_error(
    permission: Permission, class_name: str, deployed: Deployed, served: Scene
) -> None:
    served.create(a_node("node-a"))
    with storage(served, "node-a"):
        with deployed.lacking(served, permission):
            pod = pod_with_claim(served, class_name)
            assert f'cannot patch resource "{permission.resource}"' in served.event("FailedScheduling", pod)["note"]
            assert served.placements() == {}
        served.bound(class_name)


# the missing permission -> a function that creates a pod that needs it, and the expected message
CLAIM_WRITES = {
    "that a claim is in use": (FINALIZE, pod_with_device, 'cannot patch resource "resourceclaims"'),
    "which devices a claim has": (GIVE, pod_with_device, 'cannot patch resource "resourceclaims/status"'),
    "which devices a claim has for good": (GIVE_FOR_GOOD, pod_with_device, "resourceclaims/binding"),
    "a claim for extended resources": (CLAIM, pod_asking_for_device, 'cannot create resource "resourceclaims"'),
}


@pytest.mark.parametrize(("permission", "make", "why"), CLAIM_WRITES.values(), ids=CLAIM_WRITES)
def test_without_the_right_to_allocate_devices_the_pods_condition_has_the_error(
    permission: Permission, make: Callable[[Scene, str], JsonObject], why: str, deployed: Deployed, served: Scene
) -> None:
    if gate := GATES_OF_RIGHTS.get(permission):
        skip_without(served.api, gate)
    served.create(a_node("node-a"))
    with gpus(served, "node-a"):
        with deployed.lacking(served, permission):
            pod = make(served, "web")
            assert why in served.event("FailedScheduling", pod)["note"]
            assert served.placements() == {}
        served.bound("web")


def test_without_the_right_to_delete_claims_a_leftover_claim_stays(
    deployed: Deployed, served: Scene, audit: Audit
) -> None:
    skip_without(served.api, GATES_OF_RIGHTS[UNCLAIM])
    served.create(a_node("node-a"))
    with gpus(served, "node-a"), deployed.lacking(served, UNCLAIM):
        mark = audit.mark()
        pod = pod_with_left_over_claim(served, "web")
        served.event("FailedScheduling", pod)
        until_refused(served, audit, mark, UNCLAIM)
        assert set(claims(served)) == {"left-over"}


def test_without_the_right_to_patch_a_pod_that_waits_has_no_condition(
    deployed: Deployed, served: Scene, audit: Audit
) -> None:
    with deployed.lacking(served, STATUS):
        mark = audit.mark()
        (pod,) = served.create(a_pod("web", schedulerName=OURS))
        served.event("FailedScheduling", pod)
        until_refused(served, audit, mark, STATUS)
        assert condition_of(served.pod("web"), "PodScheduled") is None


def test_without_the_right_to_create_events_there_are_none(deployed: Deployed, served: Scene, audit: Audit) -> None:
    served.create(a_node("node-a"))
    with deployed.lacking(served, EVENT):
        mark = audit.mark()
        (pod,) = served.create(a_pod("web", schedulerName=OURS))
        served.bound("web")
        until_refused(served, audit, mark, EVENT)
        assert served.events(pod=pod) == []


def test_without_the_right_to_patch_events_there_is_no_series(
    deployed: Deployed, served: Scene, resident: DeployedScheduler, audit: Audit
) -> None:
    with deployed.lacking(served, SERIES):
        mark = audit.mark()
        pod = pod_refused_again_and_again(served, resident)
        until_refused(served, audit, mark, SERIES)
        assert series(served, pod) == []


def test_without_the_right_to_read_a_pod_a_doubtful_binding_stays_in_doubt(
    deployed: Deployed, served: Scene, resident: DeployedScheduler
) -> None:
    served.create(a_node("node-a", cpu="16"))
    with deployed.lacking(served, READ_POD):
        event = served.event("FailedScheduling", contested_pod(served, resident))
        assert 'cannot get resource "pods"' in event["note"]


def test_without_the_right_to_delete_pods_no_pod_is_preempted(deployed: Deployed, served: Scene, audit: Audit) -> None:
    with deployed.lacking(served, EVICT):
        mark = audit.mark()
        contested_node(served)
        until_refused(served, audit, mark, EVICT)
        until_message(served, "high", UNDELETABLE)
        assert served.placements() == {"low": "taken"}
        disruption = condition_of(served.pod("low"), "DisruptionTarget")
        assert disruption is not None
        assert disruption["status"] == "False"
    served.bound("high")  # it goes on trying


@pytest.mark.parametrize("verb", ["list", "watch"])
def test_without_the_rights_to_list_and_watch_each_error_is_logged_and_no_pod_is_seen(
    verb: str, deployed: Deployed, served: Scene, audit: Audit
) -> None:
    served.create(a_node("node-a"))
    reads = [permission for permission in READS if permission.verb == verb and permission not in not_used(served.api)]
    with deployed.lacking(served, *reads):
        mark = audit.mark()
        served.cluster.restart()  # ends all watches, and they cannot resume
        served.create(a_pod("web", schedulerName=OURS))
        for permission in reads:
            until_refused(served, audit, mark, permission)
        assert served.placements() == {}
    served.bound("web")  # it goes on trying


def test_without_the_right_to_review_tokens_authentication_fails(
    deployed: Deployed, served: Scene, resident: DeployedScheduler
) -> None:
    with deployed.lacking(served, REVIEW_TOKENS), pytest.raises(ApiError) as refused:
        scrape(resident, deployed.token("scraper", "default"))
    assert refused.value.status == 401


def test_without_the_right_to_review_access_scraping_fails(
    deployed: Deployed, served: Scene, resident: DeployedScheduler
) -> None:
    with deployed.lacking(served, REVIEW_ACCESS), pytest.raises(ApiError) as refused:
        scrape(resident, deployed.token("scraper", "default"))
    assert refused.value.status in (403, 500)


def test_without_the_right_to_try_the_policy_only_caller_tokens_are_refused(
    deployed: Deployed, served: Scene, resident: DeployedScheduler
) -> None:
    with deployed.lacking(served, TRY_CALLER_POLICY):
        assert scrape(resident, deployed.token("scraper", "default"))
        with pytest.raises(ApiError) as refused:
            scrape(resident, caller_token(served.api, resident))
    assert refused.value.status == 401


def test_the_probes_are_answered_without_credentials(
    deployed: Deployed, served: Scene, resident: DeployedScheduler
) -> None:
    del deployed, served
    container = manifest("Deployment")["spec"]["template"]["spec"]["containers"][0]
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        get = container[probe]["httpGet"]
        assert get["scheme"] == "HTTPS"
        assert ApiClient(f"https://127.0.0.1:{resident.port}").request("GET", get["path"]) == "ok"
    (port,) = [port for port in container["ports"] if port["name"] == "https"]
    assert port["containerPort"] == 10259
