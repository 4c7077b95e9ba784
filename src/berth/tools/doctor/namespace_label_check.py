"""The check of `berth doctor` for the label that sends the pods of a namespace to Berth."""

from collections.abc import AsyncIterator, Collection

from berth.api.workloads import Namespace
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.kube.session import Api
from berth.tools.doctor.paged_lists import Page, list_objects
from berth.tools.explain.facts.scheduler_name_policy import NAMESPACE_LABEL


async def labelled_namespaces(session: Api) -> list[Namespace]:
    """List the namespaces whose label does not name the default scheduler. Raises `KubeError` and `InputError`."""
    namespaces = list_objects(session, "/api/v1/namespaces", Page[Namespace], labelSelector=NAMESPACE_LABEL)
    return [
        each
        async for each in namespaces
        if each.metadata.labels.get(NAMESPACE_LABEL, DEFAULT_SCHEDULER_NAME) != DEFAULT_SCHEDULER_NAME
    ]


async def label_warnings(session: Api, profiles: Collection[str]) -> AsyncIterator[str]:
    """Yield a sentence for each label that is risky or names no profile. Raises `KubeError` and `InputError`."""
    for namespace in await labelled_namespaces(session):
        value = namespace.metadata.labels[NAMESPACE_LABEL]
        fact = f"the namespace {namespace.metadata.name} has the label {NAMESPACE_LABEL}={value}"
        if value not in profiles:
            harm = "unless another release has that profile, the label has no effect"
            yield f"{fact}, which is none of the profiles {', '.join(profiles)}: {harm}; correct or remove the label"
        elif namespace.metadata.name == "kube-system":
            harm = "while Berth is down, new pods there wait, except critical ones and those of DaemonSets"
            yield f"{fact}: {harm}; to prevent that, remove the label"
