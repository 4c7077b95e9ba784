"""`make released` on a small repository, with a stand-in for pip."""

import subprocess

import pytest
from e2e import released


def git(folder, *words):
    settings = "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"
    subprocess.run(["git", *settings, *words], cwd=folder, capture_output=True, check=True)


def make_empty_environment(tree):
    (tree / ".venv" / "bin").mkdir(parents=True)
    (tree / ".venv" / "bin" / "python").touch()


@pytest.fixture
def tree(tmp_path, monkeypatch):
    """The folder for the branch `old`, whose one file has changed in the checkout."""
    (tmp_path / "code.py").write_text("released")
    git(tmp_path, "init", "--initial-branch=old")
    git(tmp_path, "add", "code.py")
    git(tmp_path, "commit", "--message=Release")
    (tmp_path / "code.py").write_text("edited")
    monkeypatch.setattr(released, "ROOT", tmp_path)
    monkeypatch.setattr(released, "make_environment", make_empty_environment)
    return tmp_path / "build" / "released" / released.find("old")


def test_all_names_of_a_commit_share_one_installation(tree, capsys):
    for name in ("old", "HEAD", tree.name):
        released.main([name])
    output = capsys.readouterr()
    assert output.out == 3 * f"{tree}/.venv/bin/berth\n"
    assert output.err.count("installing") == 1
    assert (tree / "code.py").read_text() == "released"


def test_an_installation_that_failed_is_made_again(tree, monkeypatch):
    def fail(folder):
        make_empty_environment(folder)
        (folder / "code.py").unlink()
        raise subprocess.CalledProcessError(1, ["pip", "install"])

    with monkeypatch.context() as patch:
        patch.setattr(released, "make_environment", fail)
        with pytest.raises(SystemExit, match="this failed: pip install"):
            released.main(["old"])
    released.main(["old"])
    assert (tree / "code.py").exists()


@pytest.mark.parametrize("name", ["0000000", "../..", "old:code.py", ""])
def test_what_is_no_commit_is_refused(name, tree):
    with pytest.raises(SystemExit, match="finds no commit"):
        released.main([name])
    assert not tree.parent.exists()
