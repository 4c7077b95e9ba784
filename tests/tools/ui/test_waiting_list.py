import json
import re
from pathlib import Path

from berth.api.json_objects import merge_patch
from berth.cli.main import main
from berth.testing import a_node, a_pod
from berth.testing.world_api import manifest_of

GUIDE = Path(__file__).parents[3] / "examples" / "gpus"


def test_pods_with_different_missing_claims_share_a_cause(capsys, tmp_path):
    def with_claim(name, claim):
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        return merge_patch(manifest_of(a_pod(name)), {"spec": {"volumes": volumes}})

    def causes(*pods):
        content = {"apiVersion": "v1", "kind": "List", "items": [manifest_of(a_node()), *pods]}
        (tmp_path / "cluster.json").write_text(json.dumps(content))
        main(["why", "-A", str(tmp_path / "cluster.json"), "--time=0", "-o", "html"])
        found = re.findall(r'"kind":"claim","text":(".*?"),"count":(\d+)', capsys.readouterr().out)
        return [(json.loads(text), int(count)) for text, count in found]

    same = with_claim("a", "home-2"), with_claim("b", "home-2")
    assert causes(*same) == [('Its claim "home-2" is not in the files.', 2)]
    assert causes(with_claim("c", "home-10"), *same) == [('Its claim, such as "home-2", is not in the files.', 3)]


def test_jobs_that_fit_only_one_at_a_time_are_not_said_to_fit(capsys):
    files = [str(GUIDE / name) for name in ("nodes.yaml", "teams.yaml", "pytorch.yaml", "inference.yaml")]
    main(["why", *files, "--namespace", "vision", "--config", str(GUIDE / "scheduler.yaml"), "-o", "html"])
    texts = re.findall(r'"kind":"fits","text":("[^"]*")', capsys.readouterr().out)
    assert list(map(json.loads, texts)) == [
        "It is not scheduled yet, and competes for nvidia.com/gpu: not all jobs fit together."
    ]
