"""The manual's example of `berth.dev/relax-spread-after`."""

from pathlib import Path

import yaml

from berth.api.json_objects import JsonObject

_EXAMPLE = Path(__file__).parents[1] / "examples" / "relaxed-spread.yaml"


def example_of_manual() -> JsonObject:
    """Return the Deployment ``web``, which has nine replicas."""
    deployment: JsonObject = yaml.safe_load(_EXAMPLE.read_text("utf-8"))
    return deployment
