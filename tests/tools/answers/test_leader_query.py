"""`kubectl why` shows the leader's cause before it imports the scheduler core."""

import subprocess
import sys

ASK_A_FAKE_LEADER = """
import sys
from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

from berth.cli.commands import explain
from berth.cli.terminal import status_line
from berth.tools.explain.document import VERSION, Because, Explanation
from berth.tools.sources.connection import Connection
from berth.tools.sources.leader_choice import LeaderChoice

def show(_line, _step, above):
    print(above, "numpy" in sys.modules)
    sys.exit(0)

found = Explanation(VERSION, "shop/web", "waiting", "", "no node has 2 CPU free", Because("full"))
session = Mock(request=AsyncMock(return_value=b'{"metadata": {"name": "web"}}'))
Connection.session = lambda _: nullcontext(session)
LeaderChoice.find = AsyncMock(return_value=Mock(read=AsyncMock(return_value=found)))
status_line.StatusLine.show = show
sys.stderr.isatty = lambda: True
explain.explain(["web", "-n", "shop"])
"""


def test_the_cause_is_shown_before_numpy_is_imported():
    done = subprocess.run([sys.executable, "-c", ASK_A_FAKE_LEADER], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.endswith("no node has 2 CPU free False\n")
