"""The HTTPS server over real TLS on the loopback."""

import asyncio
import json
import socket
import ssl
import sys
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import trustme
import yaml
from testkit.drivers.https_server import AUTHORITY, monitored_api, running
from testkit.fakes.reviews import ACCESS_REVIEWS, CONFIG_MAP

from berth.core.config.options import RunOptions
from berth.kube.errors import ServerError
from berth.process.metrics.pod_resources import PodResources
from berth.process.runtime.serving import connections
from berth.process.runtime.serving.server import ListenError, open_listener
from berth.testing.builders import a_pod


@pytest.mark.slow
async def test_probes_are_answered_without_a_review(tmp_path: Path) -> None:
    async with running(tmp_path) as server:
        for path in ("/healthz", "/livez", "/readyz"):
            status, text, headers = await server.ask(path)
            assert (status, text) == (200, "ok")
            assert headers["Content-Type"] == "text/plain; charset=utf-8"
            assert headers["X-Content-Type-Options"] == "nosniff"
            assert headers["Cache-Control"] == "no-cache, private"
        assert ACCESS_REVIEWS not in server.api.asked


@pytest.mark.slow
async def test_readiness_takes_its_switches_from_the_query(tmp_path: Path) -> None:
    async with running(tmp_path) as server:
        server.synced[0] = False
        status, text, _ = await server.ask("/readyz")
        assert (status, text.splitlines()[-1]) == (500, "readyz check failed")
        assert "[-]sched-handler-sync failed: reason withheld" in text
        status, text, _ = await server.ask("/readyz?verbose&exclude=sched-handler-sync")
        assert status == 200
        assert text.splitlines() == [
            "[+]leaderElection ok",
            "[+]shutdown ok",
            "[+]sched-handler-sync excluded: ok",
            "readyz check passed",
        ]


@pytest.mark.slow
async def test_a_probe_may_ask_for_the_head_only(tmp_path: Path) -> None:
    async with running(tmp_path) as server:
        assert (await server.ask("/livez", "HEAD"))[:2] == (200, "")


@pytest.mark.slow
async def test_a_single_check_needs_authorization(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        assert (await server.ask("/readyz/shutdown"))[0] == 403
        assert (await server.ask("/readyz/shutdown", bearer="prometheus"))[:2] == (200, "ok")
        server.synced[0] = False
        status, text, _ = await server.ask("/readyz/sched-handler-sync", bearer="prometheus")
        assert (status, text) == (500, "internal server error: waiting for handlers to sync\n")
        assert (await server.ask("/readyz/other", bearer="prometheus"))[0] == 404


async def test_metrics_need_the_permission_of_the_api_server(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        server.registry.counter("a_total", "A.")[()].inc()
        server.registry.counter("attempts", "B.")[()].inc()
        status, text, headers = await server.ask("/metrics", bearer="prometheus")
        assert status == 200
        assert "a_total 1" in text
        assert "# TYPE a_total counter\n" in text
        assert "# TYPE attempts counter\n" in text, "whatever its name"
        assert headers["Process-Start-Time-Unix"] == "1000"
        asked = server.api.asked[ACCESS_REVIEWS][-1]["spec"]
        assert asked["nonResourceAttributes"] == {"path": "/metrics", "verb": "get"}


@pytest.mark.slow
async def test_an_anonymous_client_is_refused_with_upstreams_message(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        status, text, headers = await server.ask("/metrics", bearer="stranger")
        assert (status, headers["Content-Type"]) == (403, "application/json")
        body = json.loads(text)
        assert (body["kind"], body["code"], body["reason"]) == ("Status", 403, "Forbidden")
        assert body["message"] == 'forbidden: User "stranger" cannot get path "/metrics": said the test'
        _, text, _ = await server.ask("/metrics")
        assert 'User "system:anonymous"' in json.loads(text)["message"]


@pytest.mark.slow
async def test_an_unknown_token_gets_401_even_on_open_paths(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        for path in ("/metrics", "/healthz"):
            status, text, _ = await server.ask(path, bearer="forged")
            assert (status, json.loads(text)["message"]) == (401, "Unauthorized")


@pytest.mark.slow
async def test_a_surplus_review_gets_429(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        assert (await server.ask("/metrics", bearer="prometheus"))[0] == 200
        monkeypatch.setattr("berth.process.runtime.serving.access_reviews._MOST_PENDING", 0)
        status, text, headers = await server.ask("/metrics", bearer="forged")
        assert (status, json.loads(text)["reason"], headers["Retry-After"]) == (429, "TooManyRequests", "5")
        assert (await server.ask("/metrics"))[0] == 429, "an anonymous request needs an access review"
        assert (await server.ask("/metrics", bearer="prometheus"))[0] == 200
        assert (await server.ask("/healthz"))[0] == 200


@pytest.mark.slow
async def test_without_an_answer_from_the_api_server_nothing_is_shown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("berth.process.runtime.serving.access_reviews._TRIES", 1)
    api = monitored_api()

    def away(_: Any) -> Any:
        raise ServerError(503, "ServiceUnavailable")

    api.answers[ACCESS_REVIEWS] = away
    async with running(tmp_path, api=api) as server:
        assert (await server.ask("/metrics", bearer="prometheus"))[0] == 500
        assert (await server.ask("/healthz"))[0] == 200


@pytest.mark.slow
async def test_only_authorized_clients_get_404(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        assert (await server.ask("/nothing"))[0] == 403
        assert (await server.ask("/nothing", bearer="prometheus"))[0] == 404


@pytest.mark.slow
async def test_a_path_that_only_looks_like_an_open_one_is_closed(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        for path in ("/healthz/", "//healthz", "/healthz%2Fping", "/metrics?x=/healthz"):
            assert (await server.ask(path))[0] == 403


@pytest.mark.slow
@pytest.mark.parametrize("method", ["POST", "PUT", "DELETE", "OPTIONS", "PATCH"])
async def test_pages_answer_every_method_as_in_upstream(tmp_path: Path, method: str) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        assert (await server.ask("/healthz", method, data="{}"))[:2] == (200, "ok")
        assert (await server.ask("/metrics", method, bearer="prometheus"))[0] == 200
        assert server.api.asked[ACCESS_REVIEWS][-1]["spec"]["nonResourceAttributes"]["verb"] == method.lower()


@pytest.mark.slow
async def test_a_scraper_that_accepts_openmetrics_gets_plain_text(tmp_path: Path) -> None:
    accept = "application/openmetrics-text;version=1.0.0;q=0.6,text/plain;version=0.0.4;q=0.4"
    async with running(tmp_path, api=monitored_api()) as server:
        server.registry.histogram("a", "A.", (1.0,))[()].observe(1)
        _, text, headers = await server.ask("/metrics", bearer="prometheus", headers={"Accept": accept})
        assert headers["Content-Type"].startswith("text/plain; version=0.0.4")
        assert 'a_bucket{le="1"} 1' in text


async def test_requests_of_pods_have_a_metrics_page_of_their_own(tmp_path: Path) -> None:
    resources = PodResources(lambda: [a_pod("a", cpu="500m")], lambda: True)
    async with running(tmp_path, api=monitored_api(), resources=resources) as server:
        status, text, _ = await server.ask("/metrics/resources", bearer="prometheus")
        assert status == 200
        assert 'resource="cpu",scheduler="default-scheduler",unit="cores"} 0.5' in text


@pytest.mark.slow
async def test_metrics_can_be_reset(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        server.registry.counter("a_total", "A.")[()].inc()
        assert (await server.ask("/metrics", "DELETE", bearer="prometheus"))[:2] == (200, "metrics reset\n")
        assert "a_total 0" in (await server.ask("/metrics", bearer="prometheus"))[1]


@pytest.mark.slow
async def test_checks_have_a_metrics_page_of_their_own(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        await server.ask("/livez")
        _, text, _ = await server.ask("/metrics/slis", bearer="prometheus")
        assert 'kubernetes_healthcheck{name="ping",type="livez"} 1' in text


async def test_the_configuration_in_use_is_shown(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        _, text, _ = await server.ask("/configz", bearer="prometheus")
        assert json.loads(text) == {"componentconfig": {"kind": "KubeSchedulerConfiguration"}}


@pytest.mark.slow
async def test_flags_are_shown_to_people_and_as_an_object(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        _, text, _ = await server.ask("/flagz", bearer="prometheus")
        lines = text.splitlines()
        assert lines[:2] == ["", "kube-scheduler flagz"]
        assert lines[-2:] == ["config=/etc/c.yaml", "v=2"]
        wanted = "application/json;v=v1beta1;g=config.k8s.io;as=Flagz"
        _, text, headers = await server.ask("/flagz", bearer="prometheus", headers={"Accept": wanted})
        assert json.loads(text) == {
            "kind": "Flagz",
            "apiVersion": "config.k8s.io/v1beta1",
            "metadata": {"name": "kube-scheduler"},
            "flags": {"config": "/etc/c.yaml", "v": "2"},
        }
        assert "Warning" not in headers


async def test_status_is_shown_to_people_and_as_an_object(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        _, text, _ = await server.ask("/statusz", bearer="prometheus")
        assert "Up: 1 hr 02 min 05 sec" in text
        assert "Started: Thu, 01 Jan 1970 00:16:40 GMT" in text
        wanted = "application/yaml;v=v1alpha1;g=config.k8s.io;as=Statusz"
        _, text, headers = await server.ask("/statusz", bearer="prometheus", headers={"Accept": wanted})
        status = yaml.safe_load(text)
        assert (status["uptimeSeconds"], status["emulationVersion"]) == (3725, "1.36")
        assert status["paths"] == ["/configz", "/flagz", "/healthz", "/livez", "/metrics", "/readyz"]
        assert "v1alpha1" in headers["Warning"]


UNACCEPTABLE = (
    "application/json",
    "application/json;v=v1beta1;g=config.k8s.io;as=Statusz",
    "application/json;v=v9;g=config.k8s.io;as=Flagz",
    "application/cbor;v=v1beta1;g=config.k8s.io;as=Flagz",
)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("accept", UNACCEPTABLE)
async def test_other_forms_are_refused(tmp_path: Path, accept: str) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        assert (await server.ask("/flagz", bearer="prometheus", headers={"Accept": accept}))[0] == 406


@pytest.mark.slow
async def test_pages_can_be_left_out(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api(), flagz=False, statusz=False, log=None) as server:
        for path in ("/flagz", "/statusz", "/debug/flags/v"):
            assert (await server.ask(path, bearer="prometheus"))[0] == 404


@pytest.mark.slow
async def test_verbosity_is_turned_by_a_put(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        assert (await server.ask("/debug/flags/v", "PUT", bearer="prometheus", data="4\n"))[:2] == (
            200,
            "successfully set klog.logging.verbosity to 4",
        )
        assert server.log.verbosity == 4
        assert (await server.ask("/debug/flags/v", "PUT", bearer="prometheus", data="much"))[0] == 400
        assert (await server.ask("/debug/flags/v", "PUT", bearer="prometheus", data="9" * 5000))[0] == 400
        assert (await server.ask("/debug/flags/v", bearer="prometheus"))[0] == 406
        assert server.log.verbosity == 4
        await server.ask("/debug/flags/v", "PUT", bearer="prometheus", data="0")


@pytest.mark.slow
async def test_debug_pages_show_the_running_process(tmp_path: Path) -> None:
    async with running(tmp_path, api=monitored_api()) as server:
        shown = {}
        for path in ("/debug/flags", "/debug/pprof", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/goroutine"):
            assert (await server.ask(path))[0] == 403
            status, shown[path], _ = await server.ask(path, bearer="prometheus")
            assert status == 200
        assert "v  verbosity" in shown["/debug/flags"]
        assert shown["/debug/pprof"] == shown["/debug/pprof/"], "redirected"
        assert shown["/debug/pprof/cmdline"].split("\0") == sys.orig_argv
        assert "thread serving:" in shown["/debug/pprof/goroutine"]
        assert "test_debug_pages_show_the_running_process" in shown["/debug/pprof/goroutine"]
        assert (await server.ask("/debug/pprof/profile", bearer="prometheus"))[0] == 404


CLIENTS = trustme.CA()
PROXIES = trustme.CA()


def cluster_config_map(_: Any) -> Any:
    """The ConfigMap that kube-apiserver publishes for servers like ours."""
    return {
        "metadata": {"name": "extension-apiserver-authentication", "namespace": "kube-system"},
        "data": {
            "client-ca-file": CLIENTS.cert_pem.bytes().decode(),
            "requestheader-client-ca-file": PROXIES.cert_pem.bytes().decode(),
            "requestheader-allowed-names": '["front-proxy-client"]',
            "requestheader-username-headers": '["X-Remote-User"]',
            "requestheader-group-headers": '["X-Remote-Group"]',
            "requestheader-extra-headers-prefix": '["X-Remote-Extra-"]',
        },
    }


@pytest.mark.slow
@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
async def test_certificates_of_the_clusters_authority_count(tmp_path: Path, version: ssl.TLSVersion) -> None:
    api = monitored_api()
    api.answers[CONFIG_MAP] = cluster_config_map
    admin = CLIENTS.issue_cert("admin.example", common_name="admin", organization_name="system:masters")
    async with running(tmp_path, api=api) as server:
        for _ in range(2):
            assert (await server.ask("/configz", certificate=admin, version=version))[0] == 200
        assert ACCESS_REVIEWS not in api.asked, "administrators are not asked about"
        assert (await server.ask("/healthz"))[0] == 200, "a certificate is not asked of everybody"


async def test_a_certificate_of_the_proxies_authority_makes_no_administrator(tmp_path: Path) -> None:
    api = monitored_api()
    api.answers[CONFIG_MAP] = cluster_config_map
    posing = PROXIES.issue_cert("x.example", common_name="front-proxy-client", organization_name="system:masters")
    async with running(tmp_path, api=api) as server:
        assert (await server.ask("/configz", certificate=posing))[0] == 401
        said = {"X-Remote-User": "prometheus", "X-Remote-Group": "mon"}
        assert (await server.ask("/configz", certificate=posing, headers=said))[0] == 200
        assert api.asked[ACCESS_REVIEWS][-1]["spec"]["groups"] == ["mon", "system:authenticated"]


@pytest.mark.slow
async def test_a_certificate_of_an_unknown_authority_does_not_get_through(tmp_path: Path) -> None:
    api = monitored_api()
    api.answers[CONFIG_MAP] = cluster_config_map
    stranger = trustme.CA().issue_cert("x.example", common_name="admin", organization_name="system:masters")
    async with running(tmp_path, api=api) as server:
        with pytest.raises((aiohttp.ClientError, ssl.SSLError, ConnectionError)):
            await server.ask("/configz", certificate=stranger)


@pytest.mark.slow
async def test_a_connection_that_stays_silent_is_closed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "_REQUEST_S", 0.2)
    context = ssl.create_default_context()
    AUTHORITY.configure_trust(context)
    async with running(tmp_path) as server:
        port = int(server.url.rpartition(":")[2])
        reader, writer = await asyncio.open_connection("localhost", port, ssl=context)
        try:
            said = await reader.read()
        except ConnectionError:
            said = b""  # a reset is as good as an end
        assert said == b""
        writer.close()


async def test_port_zero_serves_nothing() -> None:
    assert open_listener(RunOptions(secure_port=0)) is None


async def test_a_port_in_use_is_reported_at_once() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(ListenError, match=f"127.0.0.1:{port}: Address already in use"):
            open_listener(RunOptions(secure_port=port, bind_address="127.0.0.1"))


async def test_ports_can_be_shared_on_request() -> None:
    with socket.create_server(("127.0.0.1", 0), reuse_port=True) as taken:
        port = taken.getsockname()[1]
        shared = open_listener(RunOptions(secure_port=port, bind_address="127.0.0.1", permit_port_sharing=True))
        assert shared is not None
        shared.close()
