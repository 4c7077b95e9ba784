"""What a saved page contains. tests/tools/ui/test_page.py opens such pages in a browser."""

import json
import re

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint

from berth.cli.main import main


def a_cluster():
    """Each word that begins with "mark" is a name."""
    nodes = [a_node(f"marknode{n}", cpu="2", labels={"topology.kubernetes.io/zone": f"markzone{n}"}) for n in range(5)]
    nodes[4]["spec"] = {"taints": [a_taint("markkey", "markvalue")]}
    pods = [*(a_pod(f"markpod{n}", cpu="1", nodeName=f"marknode{n}") for n in range(4)), a_pod("markwaits", cpu="9")]
    for each in pods:
        each["metadata"]["namespace"] = "markteam"
    own = a_pod("waits", cpu="2"), a_pod("fits", cpu="100m"), a_pod("runs", cpu="100m", nodeName="marknode0")
    return [*nodes, *pods, *own]


@pytest.mark.parametrize("pod", ["waits", "fits", "runs"])
def test_the_page_of_one_pod_names_only_what_its_answer_names(tmp_path, capsys, pod):
    (tmp_path / "c.json").write_text(json.dumps(a_cluster()))

    def printed(*words):
        main(["explain", *words, str(tmp_path / "c.json"), "-n", "default", "--time=0"])
        return capsys.readouterr().out

    def names_in(text):
        return set(re.findall(r"mark(?:node|zone|pod|waits|team|key|value)\d?", text))

    text, page = printed(pod), printed(pod, "-o", "html")
    assert names_in(page) == names_in(text)
    assert "markwaits" not in page
    assert json.loads(re.search('id="data">(.*?)</script>', page)[1])["summary"] == text.rstrip("\n")
