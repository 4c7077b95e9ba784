"""On an API server without `resource.k8s.io/v1`, a pod with claims is told why it waits."""

import asyncio

from testkit.builders.kube import until
from testkit.fakes.http_api import Answer, FakeServer
from testkit.live.device_claims import a_pod_with

from berth.cli.flags.scheduler_flags import parse_flags
from berth.process.runtime import app, unsupported_claims
from berth.process.runtime.logs import LogControl
from berth.simulated.sandbox.kubeconfig import write_kubeconfig

EVENTS = "/apis/events.k8s.io/v1/namespaces/default/events"


async def test_only_our_waiting_pods_get_one_event(tmp_path, monkeypatch):
    monkeypatch.setattr(unsupported_claims, "_PERIOD_S", 0.01)
    pods = [
        a_pod_with("ours", "gpu"),
        a_pod_with("bound", "gpu", nodeName="n1"),
        a_pod_with("foreign", "gpu", schedulerName="other"),
    ]
    for pod in pods:
        pod["metadata"] |= {"namespace": "default", "uid": pod["metadata"]["name"], "resourceVersion": "1"}
    server = FakeServer()
    server.on("GET", "/version", Answer(body={"major": "1", "minor": "33", "gitVersion": "v1.33.4"}))
    for path, items in (("/api/v1/pods", pods), ("/api/v1/nodes", [])):
        listed = {"metadata": {"resourceVersion": "1"}, "items": items}
        server.on("GET", path, Answer(body=listed), Answer(chunks=[], stay=True))
    for path in ("/apis", "/api/v1"):
        server.on("GET", path, Answer(body={}))
    server.on("POST", EVENTS, Answer(body={}))
    async with server.running():
        write_kubeconfig(tmp_path / "kubeconfig", server.url)
        flags = [f"--kubeconfig={tmp_path / 'kubeconfig'}", "--secure-port=0", "--leader-elect=false"]
        task = asyncio.create_task(app.run(parse_flags(flags), LogControl(0)))
        try:
            await until(lambda: bool(server.asked("POST", EVENTS)))
            await asyncio.sleep(0.1)
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
    (event,) = (each.body for each in server.asked("POST", EVENTS))
    assert (event["regarding"]["name"], event["reason"]) == ("ours", "FailedScheduling")
    assert event["note"].endswith("the API server does not serve resource.k8s.io/v1")
    assert not server.asked("PATCH")
