"""A manifest that was written for a second kube-scheduler needs only Berth's image."""

import json
from collections.abc import Iterator

import pytest
from e2e.scenarios.cluster import kubectl, name_of
from e2e.scenarios.installations import Installation
from e2e.scenarios.workloads import Workloads, container

NAME = "berth-e2e-own"
CLUSTER_ROLES = ("system:kube-scheduler", "system:volume-scheduler")
CONFIG = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "leaderElection": {"leaderElect": False},
    "profiles": [{"schedulerName": NAME}],
}


@pytest.fixture
def _built_in_roles(work: Workloads) -> Iterator[None]:
    """Give the scenario's account the roles that every cluster has for kube-scheduler."""
    account = f"--serviceaccount={work.namespace}:default"
    for role in CLUSTER_ROLES:
        kubectl("create", "clusterrolebinding", f"{NAME}:{role}", f"--clusterrole={role}", account)
    kubectl("create", "rolebinding", NAME, "--role=extension-apiserver-authentication-reader", account)
    yield
    kubectl("delete", f"rolebinding/{NAME}", *(f"clusterrolebinding/{NAME}:{role}" for role in CLUSTER_ROLES))


@pytest.mark.only_with("second")
@pytest.mark.usefixtures("_built_in_roles")
def test_the_image_has_kube_schedulers_path(berth: Installation, work: Workloads) -> None:
    work.create("v1", "ConfigMap", NAME, data={"config.yaml": json.dumps(CONFIG)})
    scheduler = container(
        image=berth.image,
        # As in scheduler-plugins' chart. The image's build also starts /usr/local/bin/kube-scheduler.
        command=["/bin/kube-scheduler", "--config=/etc/own/config.yaml"],
        readinessProbe={"httpGet": {"path": "/healthz", "port": 10259, "scheme": "HTTPS"}, "periodSeconds": 1},
        volumeMounts=[{"name": "config", "mountPath": "/etc/own"}],
    )
    volumes = [{"name": "config", "configMap": {"name": NAME}}]
    work.scheduler_name = "default-scheduler"
    work.controller("Deployment", NAME, 1, containers=[scheduler], volumes=volumes, automountServiceAccountToken=True)
    (replica,) = work.running(NAME)

    work.pod("hello", schedulerName=NAME)
    work.running("hello")
    assert name_of(replica) in work.event("hello", "Scheduled")["reportingInstance"]
