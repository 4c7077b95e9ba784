"""Configurations whose decisions show which of their parts took part.

Each configuration has a colour. Four of its parts each admit only nodes with this colour in a label of their own: the
profile, the plugin's code, the plugin's arguments, and the extender. There is a node for each combination of colours.
So a decision by parts of two configurations puts the pod on a node with two colours.
"""

import json
import random
from http.server import BaseHTTPRequestHandler
from itertools import product
from pathlib import Path
from typing import Any

import yaml
from testkit.builders.config import a_document, names
from testkit.live.manifests import REQUIRED, a_node

PARTS = ("profile", "code", "args", "extender")
COLOURS = ("red", "green", "blue")
REFUSED = "black"  # the colour of faulty configurations
ALWAYS = "default-scheduler"
SOMETIMES = "sometimes"

PLUGIN = """
import asyncio

from berth.v1 import Args, Plugin, Watch


class ColourArgs(Args):
    colour: str


class Colour(Plugin):
    looks_at = "node"
    args: ColourArgs
    classes = {watch}

    def filter(self, pod, node):
        if self.classes is not None and self.classes.get("system-node-critical") is None:
            raise RuntimeError("the plugin decides before its watch has synced")
        labels = node.metadata.labels
        if (labels["code"], labels["args"]) != ("{colour}", self.args.colour):
            return "node(s) had another colour"

    async def pre_bind(self, pod, node_name):
        await asyncio.sleep(0 if pod.metadata.name.startswith("probe") else 0.2)
        if node_name.split("-")[1] != "{colour}":
            raise RuntimeError("another version of the plugin has chosen this node")

    async def run(self):
        await asyncio.Event().wait()
"""
FAULTS = (
    ("config.yaml", "profiles:", "profiles: {"),
    ("config.yaml", "podMaxBackoffSeconds", "podMaxBackof"),
    ("config.yaml", "bindTimeoutSeconds: ", "bindTimeoutSeconds: -"),
    ("config.yaml", "colour:", "color:"),
    ("config.yaml", "name: ImageLocality", "name: DefaultBinder"),  # found only when the profile is built
    ("colour.py", "import asyncio", "import ("),
    ("colour.py", "import asyncio", "raise SystemExit"),
    ("colour.py", "class Colour(", "class Other("),
)
"""File, text, and its faulty replacement."""


def coloured_nodes() -> list[dict[str, Any]]:
    combinations = product((*COLOURS, REFUSED), repeat=len(PARTS))
    return [a_node("-".join(each), pods=5000, labels=dict(zip(PARTS, each, strict=True))) for each in combinations]


def colour_of(node_name: str) -> str | None:
    """None if no whole, valid configuration admits the node."""
    return next((colour for colour in COLOURS if set(node_name.split("-")) == {colour}), None)


class ColourExtender(BaseHTTPRequestHandler):
    """Answers ``POST /COLOUR/filter``."""

    def do_POST(self) -> None:
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        fitting = [name for name in asked["NodeNames"] if name.endswith(self.path.split("/")[1])]
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"NodeNames": fitting}).encode())

    def log_message(self, *_: Any, **__: Any) -> None:
        pass


def files_of(
    colour: str, chance: random.Random, kubeconfig: Path, extender_url: str, *, all_profiles: bool = False
) -> dict[str, str]:
    """A configuration and its plugin. The extender, a profile, and watched kinds come and go by chance."""
    has_extender = chance.random() < 0.7
    extender = {"urlPrefix": f"{extender_url}/{colour}", "filterVerb": "filter", "nodeCacheCapable": True}
    labels = ("profile",) if has_extender else ("profile", "extender")
    profiles = (ALWAYS, SOMETIMES) if all_profiles or chance.random() < 0.5 else (ALWAYS,)
    config = a_document(
        clientConnection={"kubeconfig": str(kubeconfig), "qps": chance.choice((-1, 500, 2000)), "burst": 500},
        podMaxBackoffSeconds=chance.randint(1, 3),
        extenders=[extender] * has_extender,
        profiles=[_profile(name, colour, labels, chance) for name in profiles],
    )
    watch = chance.choice(("None", 'Watch("scheduling.k8s.io/v1", "priorityclasses")'))
    files = {"config.yaml": yaml.safe_dump(config), "colour.py": PLUGIN.format(colour=colour, watch=watch)}
    files["colour.py"] += f"# {chance.random()}\n"  # no cache of modules may hide a leak
    if colour == REFUSED:
        name, good, bad = chance.choice(FAULTS)
        files[name] = files[name].replace(good, bad)
    return files


def _profile(name: str, colour: str, labels: tuple[str, ...], chance: random.Random) -> dict[str, Any]:
    term = {"matchExpressions": [{"key": label, "operator": "In", "values": [colour]} for label in labels]}
    arguments = {
        "NodeAffinity": {"addedAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}},
        "Colour": {"colour": colour},
        "VolumeBinding": {"bindTimeoutSeconds": chance.randint(100, 101)},
    }
    disabled = chance.choice(("DynamicResources", "PodTopologySpread", "NodeVolumeLimits", "DefaultPreemption"))
    return {
        "schedulerName": name,
        "plugins": {"multiPoint": {"enabled": names("Colour"), "disabled": names("ImageLocality", disabled)}},
        "pluginConfig": [{"name": plugin, "args": args} for plugin, args in arguments.items()],
    }
