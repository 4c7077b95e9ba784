"""The server of `berth ui`. tests/tools/ui/test_page.py has its page."""

from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import SplitResult, urlsplit

import pytest
from testkit.browser import berth_ui
from testkit.worlds import SIX_NODES

from berth.cli.commands.ui import ui

NOW = str(SIX_NODES / "now.yaml")


@pytest.fixture(scope="module")
def address() -> Iterator[SplitResult]:
    with berth_ui(NOW) as url:
        yield urlsplit(url)


@pytest.mark.parametrize(
    ("host", "path", "status", "text"),
    [
        ("localhost:9", "{}find?text=web-18", 200, '["default/web-18"]'),
        ("localhost.example.com", "{}state", 403, "the whole address"),
        ("localhost", "/state", 403, "the whole address"),
        ("localhost", "/guess/state", 403, "the whole address"),
        ("localhost", "{}../page_files.py", 404, "no page"),
        ("localhost", "{}pod?key=default/gone", 200, "null"),
    ],
)
def test_a_request_needs_loopback_and_the_token(
    address: SplitResult, host: str, path: str, status: int, text: str
) -> None:
    with closing(HTTPConnection(address.netloc)) as connection:
        connection.request("GET", path.format(address.path), headers={"Host": host})
        answer = connection.getresponse()
        assert text in answer.read().decode()
    assert answer.status == status
    assert answer.headers["Content-Security-Policy"].startswith("default-src 'none'; ")


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ([NOW, "--port=70000"], "--port 70000"),
        ([NOW, "--port={}"], "in use"),
        ([NOW, "--config=a", "--config=b"], "--config: want one"),
        (["missing.yaml"], "missing.yaml: No such file"),
        (["--kubeconfig=/missing"], "/missing"),
    ],
)
def test_bad_input_is_named(
    address: SplitResult, arguments: list[str], text: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert ui([each.format(address.port) for each in arguments]) == 1
    assert text in capsys.readouterr().err
