"""The page on built-in plugins names each that is not Kubernetes' own."""

import re

from hack.pages.parts.markdown import DOCS

from berth.core.config.versions import ROWS
from berth.core.registry import IN_TREE


def test_the_page_names_each_plugin_that_kubernetes_does_not_document():
    page = (DOCS / "reference" / "plugins.md").read_text("utf-8")
    upstream = {each.name for row in ROWS for each in row.multi_point}
    assert set(re.findall(r"^(?:## |- \*\*)([A-Z]\w+)(?:$|\*\*)", page, re.MULTILINE)) == IN_TREE.keys() - upstream
