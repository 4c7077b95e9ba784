"""Whose certificates count: what flags, files and the cluster's ConfigMap say."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import msgspec
import pytest
import trustme
from testkit.builders.kube import in_chunks
from testkit.fakes.reviews import CONFIG_MAP, FakeApi, HandClock
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.api.meta import ObjectMeta
from berth.core.config.options import RunOptions
from berth.kube.clock import Clock
from berth.kube.errors import ForbiddenError
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.serving.client_cas import (
    ConfigMap,
    FrontProxy,
    Trust,
    TrustError,
    TrustKeeper,
    certificates_in,
    trust_of,
)

A, B = (trustme.CA().cert_pem.bytes().decode() for _ in range(2))
DER_A, DER_B = (certificates_in(pem, "a test") for pem in (A, B))


def config_map(**data: str) -> dict[str, Any]:
    return {
        "metadata": {"name": "extension-apiserver-authentication"},
        "data": {k.replace("_", "-"): v for k, v in data.items()},
    }


def opened(options: RunOptions, api: FakeApi | None = None, clock: Clock | None = None) -> TrustKeeper:
    keeper = TrustKeeper(options, api, clock=clock or HandClock().clock)
    keeper.open()
    return keeper


def test_a_bundle_may_hold_several_certificates_and_comments() -> None:
    assert certificates_in(f"# first\n{A}\n# second\n{B}", "x") == DER_A | DER_B


BAD_PEM = {
    "no certificate": ("nothing here", "no certificate found"),
    "a certificate cut short": (A[: len(A) // 2], "a certificate is malformed"),
}


@pytest.mark.parametrize("case", BAD_PEM)
def test_a_bad_bundle_is_named(case: str) -> None:
    text, complaint = BAD_PEM[case]
    with pytest.raises(TrustError, match=f"ca.crt: {complaint}"):
        certificates_in(text, "ca.crt")


async def test_files_that_flags_name_are_read(tmp_path: Path) -> None:
    (tmp_path / "a").write_text(A)
    (tmp_path / "b").write_text(B)
    options = RunOptions(
        client_ca_file=str(tmp_path / "a"),
        requestheader_client_ca_file=str(tmp_path / "b"),
        requestheader_allowed_names=("proxy",),
    )
    keeper = opened(options, FakeApi())
    proxy = FrontProxy(
        certificates=DER_B,
        allowed_names=frozenset({"proxy"}),
        username_headers=("x-remote-user",),
        group_headers=("x-remote-group",),
        extra_prefixes=("x-remote-extra-",),
    )
    assert keeper.current == Trust(DER_A, proxy)


async def test_the_cluster_says_what_flags_do_not(tmp_path: Path) -> None:
    (tmp_path / "a").write_text(A)
    keeper = opened(RunOptions(client_ca_file=str(tmp_path / "a")), FakeApi())
    said = config_map(
        client_ca_file=B,
        requestheader_client_ca_file=B,
        requestheader_allowed_names='["front-proxy-client"]',
        requestheader_username_headers='["X-Remote-User"]',
    )
    keeper.updated(msgspec.convert(said, ConfigMap))
    assert keeper.current.client_authorities == DER_A
    assert keeper.current.front_proxy == FrontProxy(
        DER_B, frozenset({"front-proxy-client"}), username_headers=("X-Remote-User",)
    )
    assert keeper.current.certificates() == DER_A | DER_B


async def test_a_file_that_cannot_be_read_ends_the_start(tmp_path: Path) -> None:
    with pytest.raises(TrustError, match="none: No such file"):
        opened(RunOptions(client_ca_file=str(tmp_path / "none"), authentication_skip_lookup=True))


class EnoughSeenError(Exception):
    """Ends a loop that would go on for ever."""


class Cluster(FakeApi):
    """An API server whose ConfigMap becomes readable later."""

    def __init__(self, allowed_from_s: float) -> None:
        super().__init__()
        self._allowed_from_s = allowed_from_s
        self.answers[CONFIG_MAP] = lambda _: self._shown()
        listed = (
            f"{CONFIG_MAP.rpartition('/')[0]}?fieldSelector=metadata.name%3D{CONFIG_MAP.rpartition('/')[2]}&limit=500"
        )
        self.answers[listed] = lambda _: {"metadata": {"resourceVersion": "1"}, "items": [self._shown()]}

    def _shown(self) -> dict[str, Any]:
        if asyncio.get_running_loop().time() < self._allowed_from_s:
            raise ForbiddenError(403, "Forbidden", "not you")
        return config_map(client_ca_file=A)

    @asynccontextmanager
    async def stream(self, path: str, **_: object) -> AsyncIterator[AsyncIterator[bytes]]:
        yield _silence() if "watch=1" in path else in_chunks(await self.request("GET", path))


async def _silence() -> AsyncIterator[bytes]:
    await asyncio.Event().wait()
    yield b""


@in_virtual_time
async def test_a_right_to_read_the_config_map_that_comes_later_is_used(caplog: pytest.LogCaptureFixture) -> None:
    keeper = opened(RunOptions(), Cluster(allowed_from_s=600), clock=loop_clock())
    task = asyncio.create_task(keeper.run())
    await asyncio.sleep(599)
    assert keeper.current == Trust()
    assert len([message for message in caplog.messages if "not you" in message]) == 1
    await asyncio.sleep(30)
    assert keeper.current == Trust(DER_A)
    await end(task)


@in_virtual_time
async def test_the_lookup_can_be_skipped() -> None:
    api = Cluster(allowed_from_s=0)
    keeper = opened(RunOptions(authentication_skip_lookup=True), api, clock=loop_clock())
    await keeper.check()
    task = asyncio.create_task(keeper.run())
    await asyncio.sleep(60)
    await end(task)
    assert (keeper.current, dict(api.asked)) == (Trust(), {})


@in_virtual_time
async def test_a_failed_lookup_ends_the_start_where_it_is_not_tolerated() -> None:
    strict = RunOptions(authentication_tolerate_lookup_failure=False)
    await opened(strict, Cluster(allowed_from_s=0)).check()
    await opened(RunOptions(), Cluster(allowed_from_s=60)).check()
    with pytest.raises(TrustError, match=r"configmap kube-system/extension-apiserver-authentication: .*not you"):
        await opened(strict, Cluster(allowed_from_s=60)).check()


async def test_subscribers_get_later_changes_of_the_config_map(caplog: pytest.LogCaptureFixture) -> None:
    keeper = opened(RunOptions(), FakeApi())
    same = ConfigMap(metadata=ObjectMeta(), data={"client-ca-file": A})
    keeper.updated(same)
    heard: list[Trust] = []
    keeper.subscribe(heard.append)
    rotated = ConfigMap(metadata=ObjectMeta(), data={"client-ca-file": A + B})
    broken = ConfigMap(metadata=ObjectMeta(), data={"client-ca-file": "?"})
    keeper.updated(same)
    assert heard == []
    keeper.updated(rotated)
    keeper.updated(broken)
    keeper.deleted(broken)
    assert heard == [Trust(DER_A | DER_B)]
    assert keeper.current == heard[0]
    assert "what it said before stands" in caplog.text


async def test_a_changed_file_is_read_again_and_a_broken_one_is_ignored(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file = tmp_path / "ca.crt"
    file.write_text(A)
    contents = iter((B + "\n", "broken"))
    seen: list[Trust] = []

    async def sleep(_: float) -> None:
        seen.append(keeper.current)
        text = next(contents, None)
        if text is None:
            raise EnoughSeenError
        file.write_text(text)

    options = RunOptions(client_ca_file=str(file), authentication_skip_lookup=True)
    keeper = opened(options, clock=Clock(sleep=sleep))
    with pytest.raises(ExceptionGroup) as ended:
        await keeper.run()
    assert ended.group_contains(EnoughSeenError)
    assert seen == [Trust(DER_A), Trust(DER_B), Trust(DER_B)]
    assert "no certificate found; what it held before stands" in caplog.text


def test_a_list_of_names_that_is_none_is_named() -> None:
    data = {"requestheader-client-ca-file": A, "requestheader-allowed-names": "front-proxy-client"}
    with pytest.raises(TrustError, match="requestheader-allowed-names: "):
        trust_of(ConfigMap(data=data))
