"""The flags of `berth doctor`: those of `berth run`, and ``--rbac``."""

from collections.abc import Sequence
from typing import Final

from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags
from berth.core.config.options import RunOptions

_USAGE: Final = """usage: berth doctor [--rbac] [flags of berth run]
example: berth doctor --config scheduler.yaml

Checks configuration, API server, clock, API groups, permissions, placeholders, extenders, lease and rate limit,
whether another scheduler binds the pods of a profile, and whether the configuration fits the node autoscaler.
Starts with a verdict, and names each protection that is off: an emergency stop, a labelled namespace whose
admission policy is missing or only warns, or an allocated DeviceClass that no queue names.
Notes devices that are allocated twice, mistaken labels of namespaces, queues with pods of another scheduler,
and a lease that needs a FlowSchema.
Uses the credentials that berth run would use. If there are none, it uses --kubeconfig, $KUBECONFIG or ~/.kube/config.
Exits with 1 if something is wrong.

  --rbac  instead, print the least-privilege roles that Berth needs, and the caller account; this needs no cluster"""


def parse_doctor_flags(arguments: Sequence[str]) -> RunOptions:
    """Parse all flags except ``--rbac``. Raises `EarlyExit`."""
    try:
        return parse_flags([word for word in arguments if word != "--rbac"], "berth doctor", ["rbac"])
    except EarlyExit as early:
        if early.code:
            raise
        raise EarlyExit(0, stdout=f"{_USAGE}\n") from early
