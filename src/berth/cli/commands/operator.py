"""`berth operator`: writes the status of custom PodGroups, and of Volcano's Queues."""

import asyncio
import logging
import os
import sys
from collections.abc import Sequence
from pathlib import Path

from berth.cli.flags.parsers.operator import operator_parser
from berth.core.config.options import RunOptions
from berth.kube.credentials import choose_source
from berth.kube.errors import CredentialsError
from berth.process.operator.kopf_operator import operate
from berth.process.runtime.logs import configure


def operator(arguments: Sequence[str]) -> int:
    """Run `berth operator`, and return the exit code."""
    options = operator_parser().parse_args(arguments)
    configure(RunOptions(v=options.v))
    logging.getLogger("kopf").setLevel(logging.WARNING)  # it logs a line for each event
    os.environ.setdefault("POD_ID", "berth")  # else kopf needs the name of the user, and a container may have none
    needs_volcano = options.groups_for_owners or options.wait_for_resource_quotas
    apis = [*(options.api or ()), *["volcano"] * needs_volcano] or ["coscheduling"]
    try:
        asyncio.run(
            operate(
                choose_source(options.kubeconfig),
                apis,
                groups_for_owners=options.groups_for_owners,
                wait_for_resource_quotas=options.wait_for_resource_quotas,
                unready_file=Path(options.unready_file) if options.unready_file else None,
            )
        )
    except CredentialsError as error:
        print(f"Error: {error}", file=sys.stderr)
        return 1
    return 0
