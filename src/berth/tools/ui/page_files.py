"""Loads the web page's static files for serving, and bundles them with data into one file for ``-o html``.

The bundle concatenates all JavaScript modules, so that a single Content-Security-Policy hash covers them. The modules
must therefore not share a top-level name.
"""

import json
import re
from base64 import b64encode
from hashlib import sha256
from importlib.resources import files
from typing import Final

import msgspec

from berth.tools.ui.documents import SavedPage

# Each module follows those that it imports. A saved page joins them, so their top-level names must differ.
_MODULES: Final = (
    *("dom.js", "words.js", "sources.js", "repairs.js", "teams.js", "jobs.js", "nodes.js"),
    *("details.js", "gpus.js", "queues.js", "lists.js", "simulation.js"),
    *("age.js", "search.js", "questions.js", "main.js"),
)
_IMPORT: Final = re.compile(r"^import .*\n", re.MULTILINE)
_LINKS: Final = re.compile(r"<link .*</script>", re.DOTALL)
_NO_MARKUP: Final = "require-trusted-types-for 'script'"

HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    f"frame-ancestors 'none'; {_NO_MARKUP}",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
}


def _read(name: str, language: str) -> tuple[str, str]:
    return (files("berth.tools.ui") / "static" / name).read_text("utf-8"), f"text/{language}; charset=utf-8"


FILES: Final = {
    "": _read("index.html", "html"),
    "page.css": _read("page.css", "css"),
    **{name: _read(name, "javascript") for name in _MODULES},
}
"""Text and content type, by path. Read on import, so that the container image's check detects a missing file."""


def page_html(page: SavedPage) -> str:
    """Build a self-contained HTML page. It is ASCII, so that no output encoding can break its CSP hashes."""
    joined = "".join(_IMPORT.sub("", FILES[name][0]) for name in _MODULES)
    script = _in_ascii(joined)
    style = FILES["page.css"][0]
    data = _in_ascii(msgspec.json.encode(page).decode()).replace("<", r"\u003c")
    policy = f"default-src 'none'; script-src {_digest(script)}; style-src {_digest(style)}; {_NO_MARKUP}"
    inline = (
        f'<meta http-equiv="Content-Security-Policy" content="{policy}">\n<style>{style}</style>\n'
        f'<script type="application/json" id="data">{data}</script>\n<script type="module">{script}</script>'
    )
    return _LINKS.sub(lambda _: inline, FILES[""][0]).rstrip()


def _in_ascii(code: str) -> str:
    return re.sub(r"[^\x00-\x7f]+", lambda found: json.dumps(found[0])[1:-1], code)


def _digest(text: str) -> str:
    return f"'sha256-{b64encode(sha256(text.encode()).digest()).decode()}'"
