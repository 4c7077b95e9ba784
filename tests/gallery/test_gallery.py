"""Runs the command of each case in the gallery, and compares its complete output. See README.md."""

import os
import shlex
import shutil
import sys
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest
from testkit.fakes.listing_api import ListingApi

from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.parsers.explain import explain_parser
from berth.cli.main import main
from berth.process.runtime.serving import query_pages
from berth.simulated.controllers import volumes
from berth.simulated.worlds.simulated_api_server import plural_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.copies.copy_configs import config_of_copy
from berth.tools.sources import leader_choice, live
from berth.tools.sources.connection import Connection
from berth.tools.sources.files import read_files
from berth.tools.sources.leader import NotInstalledError

CASES = Path(__file__).parent / "cases"
PROGRAMS = {"berth": [], "kubectl berth": [], "kubectl why": ["why"]}
# The comment after a command: whether a tenant asks, and whether the leader answers.
LIVE_USERS = {
    "as an administrator": (False, False),
    "as an administrator, through the leader": (False, True),
    "as a tenant": (True, False),
    "as a tenant, through the leader": (True, True),
}
TENANTS_NAMESPACE = "default"


class InProcessLeader:
    """Answers with the leader's own pages, from a simulated cluster instead of a running process."""

    name = "kube-system/berth-0"

    def __init__(self, world: SimulatedCluster, *, is_tenant: bool) -> None:
        self._world = world
        self._is_tenant = is_tenant

    async def read(self, path: str, document: type) -> object:
        page, _, query = path.partition("?")
        if page.startswith("/explain/"):
            found = self._explanation(page.removeprefix("/explain/"), with_remedies=query == "repairs")
        elif page == "/queues":
            dry_runs = self._world.scheduler.dry_runs()
            found = query_pages.describe_queues(dry_runs, query_pages.queue_order_in_leader(dry_runs))
        else:
            assert path == "/dump?only=header"
            found = query_pages.header_of(self._world.scheduler, self._world.effective.row.minor, self._world.now_s)
        return msgspec.json.decode(msgspec.json.encode(found), type=document)

    def _explanation(self, key: str, *, with_remedies: bool) -> object:
        viewer = query_pages.SEES_ALL
        if self._is_tenant:
            viewer = query_pages.Viewer(lambda namespace: namespace == TENANTS_NAMESPACE, False)
        pod = self._world.pod(key)
        steps = query_pages.explanation_steps(self._world.scheduler, lambda: pod, viewer, with_remedies=with_remedies)
        try:
            while True:
                next(steps)
        except StopIteration as end:
            source = f"rules of {self._world.effective.row.minor}, its own configuration"
            return query_pages.explanation_of(msgspec.structs.replace(end.value, source=source))


def scheduled_cluster() -> SimulatedCluster:
    """Load input.yaml, create the pods of its workloads, and try each pending pod."""
    args = explain_parser().parse_args(["--config=config.yaml"] if Path("config.yaml").exists() else [])
    snapshot = read_files(["input.yaml"])
    world = SimulatedCluster(snapshot, config_of_copy(rules_of(args), snapshot))
    world.reconcile()
    world.schedule()
    return world


def serve_live(monkeypatch: pytest.MonkeyPatch, *, is_tenant: bool, has_leader: bool) -> None:
    if Path("no-provisioners").exists():
        monkeypatch.setattr(volumes, "_provision", lambda *_: None)
    world = scheduled_cluster()
    objects = [*world.snapshot().objects, *world.source.events]
    rights = {}
    if is_tenant:
        cluster_scoped = {plural_of(each) for each in objects if not each["metadata"].get("namespace")}
        rights = {"refused": {"nodes", "persistentvolumes", *cluster_scoped}, "local": set(map(plural_of, objects))}
    api = ListingApi(objects, **rights)

    async def find_leader(*_arguments: object) -> InProcessLeader:
        if not has_leader:
            raise NotInstalledError("no Lease names a Berth")
        return InProcessLeader(world, is_tenant=is_tenant)

    monkeypatch.setattr(Connection, "session", lambda _: nullcontext(api))
    monkeypatch.setattr(leader_choice, "find_leader", find_leader)
    monkeypatch.setattr(live, "time", SimpleNamespace(time=lambda: world.now_s))


def all_cases() -> list[object]:
    folders = sorted(each.parent for each in CASES.glob("*/expected.txt"))
    return [pytest.param(it, id=it.name, marks=[pytest.mark.slow] * (it / "slow").exists()) for it in folders]


@pytest.mark.parametrize("case", all_cases())
def test_output(case, monkeypatch, capsys, tmp_path):
    expected = (case / "expected.txt").read_text()
    first_line = expected.partition("\n")[0]
    command, _, comment = first_line.removeprefix("$ ").partition("  # ")
    program = next(each for each in PROGRAMS if command.startswith(f"{each} "))
    monkeypatch.chdir(shutil.copytree(case, tmp_path / "case"))
    monkeypatch.setattr(sys, "argv", [program.replace(" ", "-")])
    (tmp_path / "kubeconfig").write_text("{apiVersion: v1, kind: Config}")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    for name in ("KUBERNETES_SERVICE_HOST", "BERTH_LEADER_NAMESPACE"):
        monkeypatch.delenv(name, raising=False)
    if comment:
        is_tenant, has_leader = LIVE_USERS[comment]
        serve_live(monkeypatch, is_tenant=is_tenant, has_leader=has_leader)

    code = main([*PROGRAMS[program], *shlex.split(command.removeprefix(program))])

    out, err = capsys.readouterr()
    actual = f"{first_line}\n{out}{err}" + (f"[exit code {code}]\n" if code else "")
    if os.environ.get("UPDATE_GALLERY") and actual != expected:
        (case / "expected.txt").write_text(actual)
        pytest.fail(f"rewrote {case.name}/expected.txt; read its diff, and run the test again", pytrace=False)
    assert actual == expected
