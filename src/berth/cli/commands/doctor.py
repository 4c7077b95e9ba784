"""`berth doctor`: checks that Berth can work with these flags in this cluster. It changes nothing there."""

import asyncio
import sys
from collections.abc import Sequence
from typing import Final

import yaml

from berth.cli.flags.parsers.doctor import parse_doctor_flags
from berth.cli.flags.scheduler_flags import EarlyExit
from berth.core.config.field_errors import ConfigError
from berth.core.config.options import RunOptions
from berth.tools.configs.checked_config import check_config
from berth.tools.configs.config_loading import load_config
from berth.tools.doctor.caller_account import caller_manifests
from berth.tools.doctor.checks import all_findings
from berth.tools.doctor.doctor_report import Level, report_lines
from berth.tools.doctor.rbac import (
    caller_account,
    permissions_for_holds,
    permissions_to_schedule,
    permissions_to_serve,
    roles,
)

_ABOUT_PLACEHOLDERS: Final = """\
# The Role in {} is only for placeholders, beside another scheduler. Create that namespace first, with the
# chart's admission policy, so that no pod can run in it. --placeholder-namespace="" leaves the Role out."""


def doctor(arguments: Sequence[str]) -> int:
    """Run all checks, print the findings, and return the exit code."""
    try:
        options = parse_doctor_flags(arguments)
        if "--rbac" not in arguments:
            return _report(options)
        scheduler = check_config(load_config(options)).scheduler
    except EarlyExit as early:
        return early.report()
    except ConfigError as error:
        print(error, file=sys.stderr)
        return 1
    election = scheduler.config.leader_election
    rights = (
        *permissions_to_schedule(scheduler, scheduler.kinds),
        *permissions_to_serve(options, election),
        *permissions_for_holds(options),
    )
    account = caller_account(options, election)
    manifests = [*(caller_manifests(account) if account else ()), *roles(rights)]
    if options.placeholder_namespace:
        print(_ABOUT_PLACEHOLDERS.format(options.placeholder_namespace))
    print(yaml.safe_dump_all(manifests, sort_keys=False, default_flow_style=None, width=120), end="")
    return 0


def _report(options: RunOptions) -> int:
    findings = asyncio.run(all_findings(options))
    for line in report_lines(findings):
        print(line)
    return int(any(level is Level.WRONG for level, _ in findings))
