"""The guide for GPUs can be simulated, with the profile that the chart makes of its values."""

import re

import pytest
import yaml
from e2e import helm
from hack.pages.parts.markdown import CHART, DOCS
from testkit.worlds import ended

from berth.cli.main import main
from berth.testing import an_object

PAGE = (DOCS / "start" / "gpus.md").read_text("utf-8")
EXAMPLE = DOCS.parent / "examples" / "gpus"
DRA = "resource.k8s.io/v1"
GPU_CLASS = "gpu.nvidia.com"


def test_the_simulation_prints_what_the_page_shows(monkeypatch, capsys):
    [(command, shown)] = re.findall(r"```console\n\$ berth (.*?)\n(.*?)```", PAGE, re.DOTALL)
    monkeypatch.chdir(EXAMPLE)
    assert main(command.split()) == 0
    assert re.search(re.escape(shown).replace("…", ".*"), capsys.readouterr().out, re.DOTALL)


@pytest.mark.slow
def test_the_configuration_has_the_profile_of_the_chart():
    values = f"--values={EXAMPLE / 'values.yaml'}", "--set=daemonSetRoom=false"
    rendered = helm.render(CHART, "berth", "kube-system", *values)
    [data] = [each["data"] for each in yaml.safe_load_all(rendered) if each and "config.yaml" in each.get("data", ())]
    [profile] = yaml.safe_load((EXAMPLE / "scheduler.yaml").read_text("utf-8"))["profiles"]
    assert yaml.safe_load(data["config.yaml"])["groupsForOwners"]
    assert profile in yaml.safe_load(data["config.yaml"])["profiles"]


def test_the_page_shows_the_container_of_the_pytorch_job():
    [shown] = re.findall(r'```yaml title="container"\n(.*?)```', PAGE, re.DOTALL)
    *_, job = yaml.safe_load_all((EXAMPLE / "pytorch.yaml").read_text("utf-8"))
    assert yaml.safe_load(shown) == job["spec"]["template"]["spec"]["containers"]


def claiming(name, namespace, count):
    request = {"name": "gpus", "exactly": {"deviceClassName": GPU_CLASS, "count": count}}
    claim = an_object(DRA, "ResourceClaim", name, namespace=namespace, spec={"devices": {"requests": [request]}})
    container = {"name": "main", "image": "main:1", "resources": {"claims": [{"name": "gpus"}]}}
    claims = [{"name": "gpus", "resourceClaimName": name}]
    spec = {"schedulerName": "volcano", "resourceClaims": claims, "containers": [container]}
    return claim, an_object("v1", "Pod", name, namespace=namespace, spec=spec)


def test_the_queues_for_claims_limit_a_team_and_let_the_other_reclaim():
    queues = list(yaml.safe_load_all((EXAMPLE / "teams-with-claims.yaml").read_text("utf-8")))
    [shown] = re.findall(r'```yaml title="spec"\n(.*?)```', PAGE, re.DOTALL)
    assert [queue["spec"] for queue in queues] == [yaml.safe_load(shown)] * 2
    pool = {"name": "n", "generation": 1, "resourceSliceCount": 1}
    devices = [{"name": f"gpu-{index}"} for index in range(20)]
    world = ended(
        an_object("v1", "Node", "n", status={"allocatable": {"cpu": "64", "pods": "110"}}),
        an_object(DRA, "DeviceClass", GPU_CLASS, spec={}),
        an_object(
            DRA, "ResourceSlice", "n", spec={"driver": GPU_CLASS, "nodeName": "n", "pool": pool, "devices": devices}
        ),
        *queues,
        config=EXAMPLE / "scheduler.yaml",
    )

    def bound_after(*objects):
        for each in objects:
            world.apply(each)
        world.run(120)
        return {pod["metadata"]["name"] for pod in world.all("Pod") if pod["spec"].get("nodeName")}

    assert bound_after(*claiming("over-limit", "vision", 20)) == set()
    assert bound_after(*claiming("borrower", "vision", 16)) == {"borrower"}
    assert bound_after(*claiming("guaranteed", "speech", 8)) == {"guaranteed"}
