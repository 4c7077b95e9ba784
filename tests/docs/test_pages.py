"""The pages are up to date with the code and the chart, and their links lead somewhere."""

import re
from pathlib import Path

import pytest
import yaml
from hack.pages import render, schema
from hack.pages.parts.markdown import CHART

ROOT = render.DOCS.parent
PAGES = [
    *(ROOT / name for name in ("README.md", "ARCHITECTURE.md", "CONTRIBUTING.md")),
    *(page for folder in ("docs", "deploy", "charts", "e2e", "hack") for page in sorted((ROOT / folder).rglob("*.md"))),
]
EXAMPLE = re.compile(r'^```\w+ title="(examples/.+?)"\n(.*?)^```', re.MULTILINE | re.DOTALL)
LINK = re.compile(r"\]\((?!https?:)([^)#\s]+)")


def names(pages: list[Path]) -> list[str]:
    return [str(page.relative_to(ROOT)) for page in pages]


@pytest.mark.parametrize("page", render.pages(), ids=names(render.pages()))
def test_what_is_made_from_the_code_is_up_to_date(page: Path) -> None:
    text = page.read_text("utf-8")
    assert text == render.renewed(text), "run: make reference"


def test_the_schema_is_up_to_date() -> None:
    assert schema.FILE.read_text("utf-8") == schema.text(), "run: make reference"


@pytest.mark.parametrize("page", PAGES, ids=names(PAGES))
def test_every_link_to_a_file_leads_to_one(page: Path) -> None:
    assert [link for link in LINK.findall(page.read_text("utf-8")) if not (page.parent / link).exists()] == []


def test_a_file_on_a_page_equals_the_example() -> None:
    shown = dict(EXAMPLE.findall("".join(page.read_text("utf-8") for page in PAGES)))
    assert shown
    assert shown == {name: (ROOT / name).read_text("utf-8") for name in shown}


def test_every_alert_has_a_section_on_what_to_do() -> None:
    page = (render.DOCS / "operate" / "monitor.md").read_text("utf-8")
    rules = (CHART / "templates" / "prometheusrule.yaml").read_text("utf-8")
    assert re.findall(r"^### (\w+)$", page, re.MULTILINE) == re.findall(r"- alert: (\w+)", rules)


def test_the_pages_name_the_image_that_the_chart_uses() -> None:
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text("utf-8"))
    named = {
        tag for page in PAGES for tag in re.findall(r"(?:berth:|image\.tag=)(\d[\w.]*\d)", page.read_text("utf-8"))
    }
    assert named == {chart["appVersion"]}


def test_the_page_on_labels_has_every_released_label_and_annotation() -> None:
    surface = (ROOT / "hack" / "release" / "surface.txt").read_text("utf-8")
    keys = re.findall(r"^key berth\.dev/(\S+)$", surface, re.MULTILINE)
    page = (render.DOCS / "reference" / "labels.md").read_text("utf-8")
    first_cells = " ".join(re.findall(r"^\| (.+?) \|", page, re.MULTILINE))
    assert keys
    assert [key for key in keys if f"`{key}`" not in first_cells] == []
