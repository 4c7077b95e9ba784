"""The JSON schema of what the commands print with ``-o json``. The docstrings of the types describe their fields."""

import json

import msgspec
from hack.pages.parts.markdown import DOCS

from berth.tools.explain.batch.jobs import Jobs
from berth.tools.explain.batch.queues import Queues
from berth.tools.explain.document import Explanation, Overview
from berth.tools.shadow.results import ShadowReport
from berth.tools.simulate.results import Simulation
from berth.tools.simulate.sizing.results import Sizing

FILE = DOCS / "reference" / "output.schema.json"
DOCUMENTS = (Explanation, Overview, Simulation, Sizing, Queues, Jobs, ShadowReport)


def text() -> str:
    """The content of `FILE`."""
    documents, parts = msgspec.json.schema_components(DOCUMENTS, ref_template="#/$defs/{name}")
    schema = {"$schema": "https://json-schema.org/draft/2020-12/schema", "anyOf": documents, "$defs": parts}
    # Clients generate types from the schema, so the definition of `Remedy` keeps its released name.
    return json.dumps(schema, indent=1).replace('"Remedy"', '"Repair"').replace('/Remedy"', '/Repair"') + "\n"
