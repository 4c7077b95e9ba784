"""Checks that `make prepare` orders versions by their numbers, writes the new one in all places, and drops history."""

import pytest
from hack.release import prepare

FILES = {
    "src/berth/__init__.py": '__version__ = "{0}"\n',
    "charts/berth/Chart.yaml": "version: {0}\nappVersion: {0}\n",
    "examples/plugins/slowdown/Dockerfile": "ARG BERTH=berth:{0}\n",
    "README.md": "The image is berth:{0}.\n",
    "CONTRIBUTING.md": "",
    "docs/upgrade.md": "--set image.tag={0}\n",
}
CHANGELOG = """\
## 0.9.0 (2027-01-04)

### Changed: read this before you upgrade

- Set a.
- Set b.

### Removed

- Drop c.

### New

- A feature.

## Upgrading from an older release

<!-- earlier steps -->

### Before 0.8.0

- Set d.
"""
STEPS_ONLY = """\
## Upgrading from an older release

<!-- earlier steps -->

### Before 0.9.0

- Set a.
- Set b.
- Drop c.

### Before 0.8.0

- Set d.
"""


@pytest.fixture
def prepared(tmp_path, monkeypatch):
    def files_after(old, new):
        for name, text in FILES.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text.format(old))
        (tmp_path / "CHANGELOG.md").write_text(CHANGELOG)
        monkeypatch.setattr(prepare, "ROOT", tmp_path)
        monkeypatch.setattr(prepare.image, "version", lambda: old)
        monkeypatch.setattr(prepare.subprocess, "run", lambda *_, **__: None)
        monkeypatch.setattr(prepare.sys, "argv", ["prepare", new])
        prepare.main()
        return {name: (tmp_path / name).read_text() for name in FILES}

    return files_after


LATER = {
    "the minor version gets a second digit": ("0.9.0", "0.10.0"),
    "the minor version has two digits": ("0.10.0", "0.10.1"),
    "the minor version loses a digit": ("0.10.0", "1.0.0"),
}


@pytest.mark.parametrize(("old", "new"), LATER.values(), ids=LATER)
def test_a_later_version_is_written_in_all_places(old, new, prepared):
    assert prepared(old, new) == {name: text.format(new) for name, text in FILES.items()}


@pytest.mark.parametrize("new", ["0.9.1", "0.10.0"], ids=["it is later only as text", "it is the same"])
def test_a_version_that_is_not_later_is_refused(new, prepared):
    with pytest.raises(SystemExit, match="is not after"):
        prepared("0.10.0", new)


def test_only_the_upgrade_steps_of_the_previous_release_stay(prepared, tmp_path):
    prepared("0.9.0", "0.10.0")
    assert (tmp_path / "CHANGELOG.md").read_text() == STEPS_ONLY


def test_a_release_without_upgrade_steps_leaves_no_heading():
    without_steps = CHANGELOG.replace("Changed: read this before you upgrade", "New").replace("Removed", "Fixed")
    assert "0.9.0" not in prepare.with_steps_only(without_steps)


def test_the_real_changelog_has_one_release():
    assert "\n### New" not in prepare.with_steps_only((prepare.ROOT / "CHANGELOG.md").read_text("utf-8"))
