"""The page on built-in plugins has a section for each that is not Kubernetes' own."""

import re

from hack.pages.parts.markdown import DOCS
from hack.pages.parts.plugins import DESCRIBED


def test_each_link_of_the_table_leads_to_a_section():
    page = (DOCS / "reference" / "plugins.md").read_text("utf-8")
    assert tuple(re.findall(r"^## (\w+)$", page, re.MULTILINE)) == DESCRIBED
