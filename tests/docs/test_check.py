"""The check of the built site finds dead links, and what would be loaded from other hosts."""

from pathlib import Path

import pytest
from hack.pages import check

FOUND = {
    "a page that is not there": ('<a href="other.html">', "index.html: other.html leads nowhere"),
    "a heading that is not there": (
        '<a href="folder/page.html#two">',
        "index.html: folder/page.html#two leads nowhere",
    ),
    "a picture that is not there": ('<img src="picture.svg">', "index.html: picture.svg leads nowhere"),
    "a script of another host": ('<script src="//example.com/a.js">', "index.html: loads //example.com/a.js"),
    "a diagram that the browser would draw": ('<pre class="mermaid">', "index.html: loads https://mermaid"),
}
FINE = {
    "a heading on another page": '<a href="folder/page.html#one">',
    "a heading on the same page": '<h2 id="here"><a href="#here">',
    "a link to another host": '<a href="https://example.com/">',
    "a path from the top of the site": '<a href="/folder/page.html">',
}


@pytest.fixture
def site(tmp_path: Path) -> Path:
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder" / "page.html").write_text('<h2 id="one">One</h2>', "utf-8")
    return tmp_path


@pytest.mark.parametrize(("text", "fault"), FOUND.values(), ids=FOUND)
def test_it_finds(text: str, fault: str, site: Path) -> None:
    (site / "index.html").write_text(text, "utf-8")
    assert check.faults(site) == [fault]


@pytest.mark.parametrize("text", FINE.values(), ids=FINE)
def test_it_accepts(text: str, site: Path) -> None:
    (site / "index.html").write_text(text, "utf-8")
    assert check.faults(site) == []


def test_it_finds_a_font_of_another_host_in_a_style_sheet(site: Path) -> None:
    (site / "style.css").write_text("@font-face {src: url('https://example.com/font.woff')}", "utf-8")
    assert check.faults(site) == ["style.css: loads https://example.com/font.woff"]
