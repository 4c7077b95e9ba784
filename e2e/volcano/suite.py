"""Runs a suite's test binary, once for each spec, so that each spec has its own timeout."""

import re
import subprocess
import tempfile
import time
from pathlib import Path

import yaml
from e2e.volcano.cleanup import drain_terminating_namespaces
from e2e.volcano.cluster import VolcanoCluster
from e2e.volcano.specs import FAILED, Result, Spec, parse_report
from testkit.servers.controlplane import LOOPBACK, ServerProcess, free_ports

POLL_S = 1.0  # the specs leave a second between changes of the scheduler's configuration
# This spec passes only after one of its own five-minute waits has timed out.
EXTRA_TIMEOUT_S = {"preemption doesn't work when total resource of idle resource and preemptee is NOT enough": 300}


def list_specs(suite: str, program: Path) -> list[Spec]:
    """List the specs with a dry run, which needs a kubeconfig but sends no requests."""
    config = {
        "clusters": [{"name": "none", "cluster": {"server": f"https://{LOOPBACK}:{free_ports(1)[0]}"}}],
        "contexts": [{"name": "none", "context": {"cluster": "none"}}],
        "current-context": "none",
    }
    with tempfile.TemporaryDirectory() as folder:
        kubeconfig = Path(folder) / "kubeconfig"
        kubeconfig.write_text(yaml.safe_dump(config), encoding="utf-8")
        report = Path(folder) / "report.json"
        command = [*_command(program, kubeconfig, report), "--ginkgo.dry-run"]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        return sorted(result.spec for result in parse_report(suite, report.read_text(encoding="utf-8")))


def run_spec(cluster: VolcanoCluster, program: Path, spec: Spec, logs: Path, timeout_s: int) -> Result:
    """Run one spec, and write its log and report to *logs*.

    Raises:
        ControlPlaneError: a component of the cluster has stopped.
    """
    report = logs / f"{spec.suite}-{Path(spec.file).stem}-{spec.line}.json"
    report.unlink(missing_ok=True)
    command = [
        *_command(program, cluster.plane.admin_kubeconfig, report),
        f"--ginkgo.focus-file=/{re.escape(spec.file)}:{spec.line}",
        f"--ginkgo.timeout={timeout_s + EXTRA_TIMEOUT_S.get(spec.text, 0)}s",
        "--ginkgo.silence-skips",
        "--ginkgo.no-color",
        "--ginkgo.v",
    ]
    process = ServerProcess(spec.suite, command, report.with_suffix(".log"), cluster.plane.process_group)
    try:
        while process.is_running:
            cluster.check()
            cluster.sync_scheduler_config()
            drain_terminating_namespaces(cluster.api)
            time.sleep(POLL_S)
    finally:
        process.kill()
    if not report.exists():
        return Result(spec, FAILED, message=f"The suite wrote no report.\n{process.log_tail()}")
    (result,) = [each for each in parse_report(spec.suite, report.read_text(encoding="utf-8")) if each.spec == spec]
    return result


def _command(program: Path, kubeconfig: Path, report: Path) -> list[str]:
    # An inherited MASTER would override the server in the kubeconfig.
    variables = "MASTER=", f"KUBECONFIG={kubeconfig}", f"ARTIFACTS_PATH={report.parent}"
    return ["env", *variables, str(program), f"--ginkgo.json-report={report}"]
