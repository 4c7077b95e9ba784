"""The manual's example of `berth.dev/relax-spread-after`."""

from pathlib import Path

import yaml

from berth.api.json_objects import JsonObject

_PAGE = Path(__file__).parents[1] / "docs" / "operate" / "cloud.md"


def example_of_manual() -> JsonObject:
    """Return the Deployment ``web``, which has nine replicas."""
    section = _PAGE.read_text("utf-8").split("\n## Relax a hard spread after a wait\n")[1]
    deployment: JsonObject = yaml.safe_load(section.split("```yaml\n")[1].split("```")[0])
    return deployment
