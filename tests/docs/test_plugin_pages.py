"""The page on built-in plugins has a section for each."""

import re

from docs.parts.markdown import DOCS

from berth.core.plugins.registry import IN_TREE

PAGE = (DOCS / "reference" / "plugins.md").read_text("utf-8")
SECTIONS = re.findall(r"^## (\w+)$", PAGE, re.MULTILINE)


def test_there_is_a_section_for_every_plugin_and_for_nothing_else() -> None:
    assert set(SECTIONS) == set(IN_TREE)
