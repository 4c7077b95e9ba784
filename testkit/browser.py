"""Chromium for the tests of the web page, and the page's servers.

Playwright's own browsers are not needed: `CHROMIUM`, or else the PATH, names the program.
"""

import os
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, redirect_stdout
from importlib import import_module
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from playwright.async_api import Browser, Page, async_playwright, expect
from testkit import programs
from testkit.live.scene import Scene
from testkit.servers.clusters import EmbeddedCluster
from testkit.servers.controlplane import free_ports

from berth.api.json_objects import JsonObject
from berth.cli.commands.ui import UiServer
from berth.cli.flags.parsers.ui import ui_parser

_OFFLINE = (
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
)
_PATIENCE_MS = 60_000


@asynccontextmanager
async def chromium() -> AsyncIterator[Browser]:
    """Without the program, the test is skipped. In CI, it fails."""
    program = programs.browser()
    if program is None:
        end = pytest.fail if os.environ.get("CI") else pytest.skip
        end("no chromium on the PATH: install it, or set CHROMIUM")
    expect.set_options(timeout=_PATIENCE_MS)
    async with async_playwright() as driver:
        yield (browser := await driver.chromium.launch(executable_path=program, args=_OFFLINE))
        await browser.close()


@asynccontextmanager
async def opened(browser: Browser, url: str, *, tolerated: str = "\0", **options: Any) -> AsyncIterator[Page]:
    """Fails after an exception, a request elsewhere, or a line in the console, such as a breach of the policy."""
    faults = list[str]()
    requests = list[str]()
    settings: dict[str, Any] = {"viewport": {"width": 1440, "height": 800}, **options}
    async with await browser.new_context(**settings) as context:
        page = await context.new_page()
        page.set_default_timeout(_PATIENCE_MS)
        page.on("console", lambda message: faults.append(message.text))
        page.on("pageerror", lambda error: faults.append(str(error.stack)))
        page.on("request", lambda request: requests.append(request.url))
        try:
            await page.goto(url)
            yield page
        finally:
            faults += (each for each in requests if not each.startswith(url))
            assert all(tolerated in each for each in faults), faults


@contextmanager
def berth_ui(*arguments: str | Path) -> Iterator[str]:
    """Yields the address."""
    with UiServer(ui_parser().parse_intermixed_args(list(map(str, arguments)))) as server:
        Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server.url
        finally:
            server.shutdown()


def saved_page(folder: Path, command: str, *arguments: str | Path) -> str:
    """The address of the command's output with ``-o html``."""
    with (folder / "page.html").open("w", encoding="ascii") as file, redirect_stdout(file):
        assert (
            getattr(import_module(f"berth.cli.commands.{command}"), command)([*map(str, arguments), "-o", "html"]) == 0
        )
    return (folder / "page.html").as_uri()


@contextmanager
def scheduler_with_ui(folder: Path, *objects: JsonObject) -> Iterator[tuple[Scene, str, dict[str, Any]]]:
    """`berth run --ui` on the sandbox. Also yields the page's address, and the options for `opened`."""
    with EmbeddedCluster(folder) as cluster:
        scene = Scene(cluster, folder)
        (port,) = free_ports(1)
        scene.create(*objects)
        reviews = (f"--{each}-kubeconfig={cluster.kubeconfig}" for each in ("authentication", "authorization"))
        options = {"ignore_https_errors": True, "extra_http_headers": {"Authorization": "Bearer any"}}
        try:
            scene.start_scheduler("--ui", "--bind-address=127.0.0.1", f"--secure-port={port}", *reviews).wait_synced()
            yield scene, f"https://127.0.0.1:{port}/ui/", options
        finally:
            scene.close()
