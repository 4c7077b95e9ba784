"""Changes pages while the site is built; `mkdocs.yml` names this file."""

import re
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File

NAMES_IN_CELLS = re.compile(r"(?<=<code>)[^<]+(?=</code>(?:(?!<td).)*</td>)|(?<=<td>)\w+(?=</td>)", re.DOTALL)
BETWEEN_WORDS = re.compile(r"(?<=\w[_./=])(?=\w)|(?<=[a-z])(?=[A-Z])")
CHANGELOG = Path(__file__).parents[2] / "CHANGELOG.md"


def on_files(files: Any, config: Any) -> Any:
    """Add the changelog, which lies outside of this folder."""
    files.append(File.generated(config, CHANGELOG.name, abs_src_path=str(CHANGELOG)))
    return files


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """Correct the links to the changelog, which is one folder further down in the site than in the checkout."""
    if page.file.name == CHANGELOG.stem:  # it names each subject, and would hide its own page in a search
        page.meta["search"] = {"boost": 0.3}
    return markdown.replace(f"../{CHANGELOG.name})", f"{CHANGELOG.name})")


def on_post_page(output: str, **_: Any) -> str:
    """Let long names in tables break between their words, which `site.css` allows on phones only."""
    return NAMES_IN_CELLS.sub(lambda name: BETWEEN_WORDS.sub("<wbr>", name[0]), output)
