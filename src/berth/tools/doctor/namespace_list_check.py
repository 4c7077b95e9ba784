"""The check of `berth doctor` for the list by which the chart's admission policies know the queues' namespaces."""

import msgspec

from berth.core.config.types import LeaderElection
from berth.kube.errors import ForbiddenError, NotFoundError
from berth.kube.namespace_list import NamespaceList, list_name, lists_path
from berth.kube.session import Api
from berth.tools.doctor.doctor_report import Finding, Level, not_checked
from berth.tools.explain.formatting import counted, listed, plural


async def namespace_list_finding(session: Api, election: LeaderElection, named: set[str]) -> Finding:
    """Say whether the list has the *named* namespaces, and no others. Raises `KubeError`."""
    name = list_name(election.resource_name)
    subject = "the list of the queues' namespaces"
    place = f"the ServiceAccount {election.resource_namespace}/{name}"
    to_install = "install Berth with its chart, and leave quotas.protectNamespaces on"
    try:
        body = await session.request("GET", f"{lists_path(election.resource_namespace)}/{name}")
    except ForbiddenError as error:
        return not_checked(f"whether {subject} is current", error, f"to protect these namespaces, {to_install}")
    except NotFoundError:
        harm = "their pods can bypass Berth and its quotas"
        return Level.PROTECTION_OFF, f"{subject} is missing, so {harm}; to create {place}, {to_install}"
    found = msgspec.json.decode(body, type=NamespaceList).namespaces
    advice = f"check that Berth runs, and read what the leader's log says about {place}"
    if missing := sorted(named - found):
        fact = f"{subject} lacks the {plural(len(missing), 'namespace')} {listed(missing)}"
        return Level.PROTECTION_OFF, f"{fact}, whose pods can therefore bypass Berth and its quotas; {advice}"
    if surplus := sorted(found - named):
        return Level.NOTE, f"{subject} still has {listed(surplus)}, which no queue names; {advice}"
    return Level.OK, f"{subject} is current, and has {counted(len(found), 'namespace')}"
