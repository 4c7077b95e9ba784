"""Writes answers.json, with which the tests compare NodeResourceTopologyMatch. Needs Go:

python -m hack.suites.numa.record
"""

import json
import subprocess
import textwrap
from pathlib import Path
from typing import Any

from e2e import gobuild
from e2e.coscheduling import build as peer
from e2e.nodes import build as nodes
from hack.suites.numa.cases import ANSWERS, admission_cases, checksum, score_cases

from berth.api.json_objects import JsonObject

_KUBELET = gobuild.Programs(
    name="the kubelet's topology manager",
    home=Path(__file__).resolve().parent / "kubelet",
    pins_home=nodes.HERE,
    minor="1.37",
    command=("go", "build"),
    packages=("./cmd/kubelet-verdicts",),
    binaries=("kubelet-verdicts",),
)


def _answers(program: Path, cases: list[JsonObject]) -> list[Any]:
    lines = "\n".join(map(json.dumps, cases))
    done = subprocess.run([program], input=lines, stdout=subprocess.PIPE, text=True, check=True)
    return list(map(json.loads, done.stdout.splitlines()))


def main() -> None:
    admissions = admission_cases()
    scored = score_cases()
    verdicts = _answers(gobuild.ensure(_KUBELET) / "kubelet-verdicts", admissions)
    scores = _answers(peer.ensure(), scored)
    answers = {
        "kubelet": _KUBELET.kubernetes,
        "checksums": [checksum(admissions), checksum(scored)],
        "verdicts": textwrap.wrap("".join(map(str, verdicts)), 100),
        "scores": [" ".join(map(str, (*each, fingerprint))) for each, fingerprint in scores],
    }
    ANSWERS.write_text(json.dumps(answers, indent=0) + "\n", encoding="utf-8")
    print(f"The kubelet admits {sum(verdicts)} of {len(verdicts)} pods.")


if __name__ == "__main__":
    main()
