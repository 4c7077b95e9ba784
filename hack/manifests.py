"""Renders the manifests in ``deploy/`` from the Helm chart: ``make manifests``. A test checks that they are up to date.

Omits Helm's own labels, and the comments that name the chart's templates.
"""

import re
from pathlib import Path

from e2e import helm

DEPLOY = Path(__file__).parents[1] / "deploy"
NAMESPACE = "kube-system"
_DEFINITIONS = ("--set=crds.keep=false", "--show-only=templates/crd.yaml")
RELEASES = {
    "second-scheduler/berth.yaml": ("berth",),
    "replacement/berth.yaml": ("berth", "--set=mode=replacement"),
    "podgroups-crd.yaml": ("berth", "--set=podGroups.coscheduling=true", *_DEFINITIONS),
    "elasticquotas-crd.yaml": ("berth", "--set=quotas.from=ElasticQuota", *_DEFINITIONS),
    "volcano-crds.yaml": ("berth", "--set=podGroups.volcano=true", *_DEFINITIONS),
    "hypernodes-crd.yaml": ("berth", "--set=topology.enabled=true", *_DEFINITIONS),
}
_OF_HELM = re.compile(r"^(# Source: .*| *(helm\.sh/chart|app\.kubernetes\.io/managed-by): .*)\n", re.MULTILINE)
# These files are for clusters that lack the definitions, so kubectl may report misspelt fields. See templates/crd.yaml.
_FOR_STAND_INS = re.compile(r".*# only without lookups\n")
_BETWEEN = re.compile(r"\n+---\n")


def rendered(file: str) -> str:
    """The expected content of *file*."""
    release, *arguments = RELEASES[file]
    text = _OF_HELM.sub("", helm.render(helm.CHART, release, NAMESPACE, "--no-hooks", *arguments))
    text = _FOR_STAND_INS.sub("", text)
    return _BETWEEN.sub("\n---\n", text).removeprefix("---\n").rstrip() + "\n"


def main() -> None:
    """Write all files."""
    for file in RELEASES:
        path = DEPLOY / file
        path.parent.mkdir(exist_ok=True)
        path.write_text(rendered(file), encoding="utf-8")


if __name__ == "__main__":
    main()
