import pytest
from testkit.worlds import SIX_NODES

from berth.cli.main import main
from berth.tools.sources.example import EXAMPLE_FILES
from berth.tools.sources.files import read_example


@pytest.fixture(autouse=True)
def no_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", "absent")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)


@pytest.mark.slow
@pytest.mark.parametrize("namespace", ["default", "team"])
def test_the_example_has_a_waiting_pod_in_any_namespace(namespace, capsys):
    assert main(["explain", "indexer", "example", "--namespace", namespace]) == 0
    text = capsys.readouterr().out
    assert text.startswith("indexer waits: no node has 2 CPU free, although the nodes together do")
    assert text.startswith("indexer waits: ")


@pytest.mark.slow
def test_the_suggested_command_works_without_a_cluster(capsys):
    assert main(["explain", "indexer", "example"]) == 0
    command = capsys.readouterr().out.partition("[cluster admin]\n     $ berth ")[2].splitlines()[0]
    assert command == "simulate example --namespace=default --make-room=indexer"
    assert main(command.split()) == 0
    assert "evict web-1" in capsys.readouterr().out


def test_a_dump_of_the_example_has_the_waiting_pod(capsys):
    assert main(["dump", "example", "-o", "now.jsonl.zst"]) == 0
    assert main(["simulate", "now.jsonl.zst"]) == 0
    assert capsys.readouterr().out.startswith("24 pods run, and 1 waits.\n  indexer: ")


@pytest.mark.parametrize("path", ["example", "example/nodes.yaml"])
def test_a_file_or_folder_named_example_comes_first(path, tmp_path, capsys):
    (tmp_path / path).parent.mkdir(exist_ok=True)
    (tmp_path / path).write_bytes((SIX_NODES / "now.yaml").read_bytes())
    assert main(["simulate", "example"]) == 0
    assert capsys.readouterr().out.startswith("No pod waits.")


def test_the_usual_selector_for_linux_matches_all_nodes():
    nodes = [each for each in read_example().objects if each["kind"] == "Node"]
    assert [each["metadata"]["labels"]["kubernetes.io/os"] for each in nodes] == ["linux"] * 6


def test_each_file_is_listed_and_printed(capsys):
    assert sorted(EXAMPLE_FILES) == sorted(each.name for each in SIX_NODES.iterdir())
    for name in EXAMPLE_FILES:
        assert main(["example"]) == 0
        assert name in capsys.readouterr().out
        assert main(["example", name]) == 0
        assert capsys.readouterr().out == (SIX_NODES / name).read_text("utf-8")


@pytest.mark.parametrize("command", ["explain", "ui"])
def test_without_a_cluster_the_error_names_the_example(command, capsys):
    assert main([command]) == 1
    assert "name the source 'example'" in capsys.readouterr().err


def test_without_a_source_the_error_names_the_example(capsys):
    with pytest.raises(SystemExit, match="2"):
        main(["simulate"])
    assert "simulate example" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("width", [80, 120])
def test_compared_runs_keep_their_columns_on_a_terminal(capsys, monkeypatch, width):
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    monkeypatch.setenv("NO_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", str(width))
    main(["simulate", "example", "--anew", "--config=default", "--config=default", "--job-takes=1h"])
    _, _, comparison = capsys.readouterr().out.partition("Pods that wait at the end: ")
    result, _, titles, *rows = comparison.splitlines()
    assert result.startswith("1 with default")
    second = titles.rindex("default")
    assert rows[0][second:] == "indexer"
    assert max(map(len, rows)) <= width
