"""`berth doctor` without a cluster."""

from berth.cli.commands.doctor import doctor


def test_without_a_cluster_it_says_how_to_name_one(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    assert doctor([]) == 1
    assert capsys.readouterr().out.endswith("no kubeconfig was found; give --kubeconfig, or set KUBECONFIG\n")
