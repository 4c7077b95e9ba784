"""The builds of the operators for ``hack.suites.operators``. CI does not build them.

They share one set of pins, and so most of their compiled packages. Only the Spark operator has pins of its own.
"""

from pathlib import Path

from e2e.gobuild import ModuleProgram

_HOME = Path(__file__).resolve().parent
_KUBERAY = "github.com/ray-project/kuberay/ray-operator"

KUBERAY = ModuleProgram(
    name="KubeRay",
    home=_HOME,
    module=_KUBERAY,
    program="ray-operator",
    version_variable=f"{_KUBERAY}/controllers/ray/utils.KUBERAY_VERSION",
    family="kuberay",
    parent="..",
)
LEADER_WORKER_SET = ModuleProgram(
    name="LeaderWorkerSet",
    home=_HOME,
    module="sigs.k8s.io/lws",
    program="cmd",
    version_variable="sigs.k8s.io/lws/pkg/version.GitVersion",
    family="lws",
    parent=".",
)
JOB_SET = ModuleProgram(
    name="JobSet",
    home=_HOME,
    module="sigs.k8s.io/jobset",
    program="jobset",
    version_variable="sigs.k8s.io/jobset/pkg/version.GitVersion",
    family="jobset",
    parent="..",
)
TRAINING_OPERATOR = ModuleProgram(
    name="Kubeflow's training operator",
    home=_HOME,
    module="github.com/kubeflow/training-operator",
    program="training-operator.v1",
    version_variable="main.version",  # it has none, and the linker ignores that
    family="training-operator",
)
TRAINER = ModuleProgram(
    name="Kubeflow Trainer",
    home=_HOME,
    module="github.com/kubeflow/trainer/v2",
    program="trainer-controller-manager",
    version_variable="main.version",
    family="trainer",
)
SPARK_OPERATOR = ModuleProgram(
    name="Kubeflow's Spark operator",
    home=_HOME / "spark_operator",
    module="github.com/kubeflow/spark-operator/v2",
    program="operator",
    version_variable="github.com/kubeflow/spark-operator/v2.version",
    family="spark-operator",
)
OPERATORS = KUBERAY, JOB_SET, LEADER_WORKER_SET, TRAINING_OPERATOR, TRAINER, SPARK_OPERATOR
