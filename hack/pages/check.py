"""Checks the built site: every link leads somewhere, and no page loads anything from another host.

``make docs`` runs it: ``python -m hack.pages.check build/site``.
"""

import re
import sys
from html.parser import HTMLParser
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

LOADED: Final = {"script": "src", "img": "src", "iframe": "src", "source": "src", "link": "href"}
"""Elements that make the browser load something, and the attribute that says what."""
IN_CSS: Final = re.compile(r"url\(\s*['\"]?(?!data:)([^)'\"]+)")


class Page(HTMLParser):
    """Collects what a page links to, what it loads, and where links may point in it."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.links: list[str] = []
        self.loaded: list[str] = []
        self.anchors = {"", "__search"}
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Note the element's links and names."""
        given = {name: value or "" for name, value in attrs}
        self.anchors |= {given[name] for name in ("id", "name") if name in given}
        if tag == "a" and "href" in given:
            self.links.append(given["href"])
        if LOADED.get(tag) in given:
            self.loaded.append(given[LOADED[tag]])
        if "mermaid" in given.get("class", "").split():
            self.loaded.append("https://mermaid")  # the theme would load the program that draws it


def faults(site: Path) -> list[str]:
    """What is wrong with the site, in words."""
    pages = {path: Page(path.read_text("utf-8")) for path in sorted(site.rglob("*.html"))}
    loaded = {path: page.loaded for path, page in pages.items()}
    loaded |= {path: IN_CSS.findall(path.read_text("utf-8")) for path in sorted(site.rglob("*.css"))}
    found = []
    for path, urls in loaded.items():
        links = pages[path].links if path in pages else []
        name = path.relative_to(site)
        found += [f"{name}: loads {url}" for url in urls if urlsplit(url).netloc]
        found += [
            f"{name}: {url} leads nowhere" for url in urls + links if not _leads_somewhere(url, path, site, pages)
        ]
    return found


def _leads_somewhere(url: str, page: Path, site: Path, pages: dict[Path, Page]) -> bool:
    """Whether there is what *url* names in *page*. Other hosts are not asked."""
    parts = urlsplit(url)
    if parts.scheme or parts.netloc:
        return True
    folder = site if parts.path.startswith("/") else page.parent
    target = (folder / unquote(parts.path).lstrip("/")).resolve() if parts.path else page
    if target.is_dir():
        target /= "index.html"
    return target.exists() and (target not in pages or unquote(parts.fragment) in pages[target].anchors)


def main() -> None:
    """Print the faults, and fail if there are any."""
    sys.exit("\n".join(faults(Path(sys.argv[1]).resolve())) or None)


if __name__ == "__main__":
    main()
