import pytest

from berth.contrib.daemon_set_room.plugin import DaemonSetRoom


@pytest.fixture
def without_reports(monkeypatch):
    """Leave out the reports, which would wake the scheduler in each minute of a test that lasts for days."""
    monkeypatch.delattr(DaemonSetRoom, "run")
