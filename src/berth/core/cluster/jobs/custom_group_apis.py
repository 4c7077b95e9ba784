"""Describes the custom resources that can define a gang: coscheduling and Volcano PodGroups, and Kueue Workloads.

To support another API, add a value to `Form`, an entry to `CUSTOM_FORMS`, and a plugin that declares it in
`Traits.gang_forms` and is listed in `GANG_PLUGINS`.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

import msgspec

from berth.api import kueue, volcano
from berth.api.groups import GROUP_LABEL, STARTED_PHASES, SucceededMeta
from berth.api.meta import ObjectMeta
from berth.core.cluster.jobs import kueue_gangs
from berth.core.cluster.jobs.group_kinds import CUSTOM_POD_GROUP, VOLCANO_POD_GROUP
from berth.core.cluster.jobs.group_specs import Form, GroupSpec, custom_spec, has_scheduled_condition, volcano_spec
from berth.core.cluster.stores.objects import Kind


class CustomForm(msgspec.Struct, frozen=True, kw_only=True):
    """An adapter for one custom resource that defines pod groups, such as Volcano's PodGroup.

    Attributes:
        section: "labels" or "annotations", the part of a pod's metadata that names its group.
        keys: the keys in that section. `SucceededPod` must retain them.
        spec_of: converts the API object to a `GroupSpec`.
        has_started: reads from the object's status whether the group has started.
        chart_value: the Helm value that enables this API, for messages.
        stays_out: returns True for a pod that has one of the keys but must not join the group.
        asks_for_gang: False if pods also carry the keys without wanting gang scheduling. Such pods get no warning when
            this API is disabled.
    """

    kind: Kind[Any]
    section: str
    keys: tuple[str, ...]
    spec_of: Callable[[Any], GroupSpec]
    has_started: Callable[[Any], bool]
    chart_value: str
    stays_out: Callable[[ObjectMeta | SucceededMeta], bool] | None = None
    asks_for_gang: bool = True

    @property
    def noun(self) -> str:
        """The word ``label`` or ``annotation``, whichever a pod uses to name its group in this API. For messages."""
        return self.section.removesuffix("s")

    def name_in(self, meta: ObjectMeta | SucceededMeta) -> str:
        """Return the group name in a pod's metadata, or an empty string if the pod joins no group of this API."""
        values = getattr(meta, self.section)
        for key in self.keys:
            if name := values.get(key):
                return "" if self.stays_out and self.stays_out(meta) else str(name)
        return ""


CUSTOM_FORMS: Final[Mapping[Form, CustomForm]] = {
    Form.CUSTOM: CustomForm(
        kind=CUSTOM_POD_GROUP,
        section="labels",
        keys=(GROUP_LABEL,),
        spec_of=custom_spec,
        has_started=lambda obj: (
            bool(obj.status.schedule_start_time) or obj.status.phase in STARTED_PHASES or has_scheduled_condition(obj)
        ),
        chart_value="podGroups.coscheduling",
    ),
    Form.VOLCANO: CustomForm(
        kind=VOLCANO_POD_GROUP,
        section="annotations",
        keys=volcano.GROUP_ANNOTATIONS,
        spec_of=volcano_spec,
        has_started=lambda obj: obj.status.phase in volcano.STARTED_PHASES,
        chart_value="podGroups.volcano",
    ),
    Form.KUEUE: CustomForm(
        kind=kueue_gangs.KUEUE_WORKLOAD,
        section="annotations",
        keys=(kueue.WORKLOAD_ANNOTATION,),
        spec_of=kueue_gangs.workload_spec,
        has_started=kueue_gangs.has_started,
        chart_value="podGroups.kueue",
        stays_out=kueue_gangs.stays_out,
        asks_for_gang=False,
    ),
}
"""A pod that references groups of several APIs joins the first one that is enabled in its profile."""


def custom_names(meta: ObjectMeta | SucceededMeta) -> list[tuple[Form, str]]:
    """Return `(API, group name)` for each custom resource group that a pod references, even if the API is disabled."""
    return [(form, name) for form, row in CUSTOM_FORMS.items() if (name := row.name_in(meta))]
