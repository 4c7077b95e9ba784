"""Folders and pieces of Markdown that all parts use."""

from pathlib import Path

DOCS = Path(__file__).parents[3] / "docs"
SOURCE = DOCS.parent / "src" / "berth"
CHART = DOCS.parent / "charts" / "berth"


def table(*rows: tuple[str, ...]) -> str:
    """A table of Markdown; the first row is its head."""
    head, *body = rows
    lines = [head, ("---",) * len(head), *body]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |" for line in lines)
