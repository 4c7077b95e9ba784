"""Feature gates and behaviours: all that the core knows about the emulated Kubernetes version.

The core never compares versions. ``config.versions`` and ``config.gates`` make these values at the start.
"""

import enum
from collections.abc import Mapping
from typing import Literal

import msgspec


class Stage(enum.Enum):
    """The maturity of a gate. The value is the ``stage`` label of the metric ``kubernetes_feature_enabled``."""

    ALPHA = "ALPHA"
    BETA = "BETA"
    GA = ""
    DEPRECATED = "DEPRECATED"


class GateSpec(msgspec.Struct, frozen=True, kw_only=True):
    """One feature gate as one minor version declares it."""

    name: str
    stage: Stage
    default: bool
    on_unless_rolled_back: bool = False  # True: on by default if --min-compatibility-version is this very version
    locked: bool = False  # True: it can only be set to its default
    needs: tuple[str, ...] = ()  # gates that must be on when this one is


class FeatureGates(msgspec.Struct, frozen=True, kw_only=True):
    """The state of all feature gates.

    ``specs`` has the gates of the emulated version. ``values`` also has those of the other supported versions, so that
    code may ask for any of them. A gate that graduated and was removed is on. A future gate is off. A merged gate
    follows its successor.
    """

    specs: Mapping[str, GateSpec]
    values: Mapping[str, bool]

    def enabled(self, name: str) -> bool:
        """True if the gate is on.

        Raises:
            KeyError: no supported version knows *name*; a spelling mistake in our code, never the user's.
        """
        return self.values[name]


class Behaviours(msgspec.Struct, frozen=True, kw_only=True):
    """Differences between the supported versions that no gate controls. `version_tables` has their values."""

    # Configuration
    ratio_only_with_its_strategy: bool
    """NodeResourcesFit rejects ``requestedToCapacityRatio`` with another strategy; otherwise it is checked, unused."""
    preemption_reserves_for_groups: bool
    """DefaultPreemption extends Reserve. The default profile disables it there while pod groups are off."""

    # Events and queueing hints
    own_pod_event_resource: Literal["UnschedulablePod", "TargetPod"]
    """Resource part of the label for an update of the queued pod itself, as its hints and queue counters see it."""
    unscheduled_pod_event_resource: Literal["UnschedulablePod", "UnscheduledPod"]
    """Resource part of the label for events of pods without a node."""
    pod_hints_tell_own_from_others: bool
    """Plugins register for AssignedPod, UnscheduledPod and TargetPod apart; otherwise for any Pod."""
    implied_node_taint_event: bool
    """If a plugin registers Node/Add but not Node/UpdateNodeTaint, taint updates requeue its pods without a hint."""
    pod_scale_up_event: bool
    """Growing requests raise UpdatePodScaleUp; otherwise growth alone is a plain Update."""
    scale_down_event_is_exact: bool
    """Any smaller request raises UpdatePodScaleDown; otherwise requests are compared in thousandths."""
    spread_hint_on_assigned_toleration: bool
    """PodTopologySpread is also asked about toleration changes of assigned pods."""
    claim_delete_event: bool
    """DynamicResources registers ResourceClaim/Delete."""
    resize_has_own_add_event: bool
    """A deferred resize enters the queue with the event AssignedPodResize."""
    anti_affinity_hint_any_term: bool
    """A pod concerns an anti-affinity hint if it matches any required term; otherwise it must match all."""
    leftover_flush_retries_gated_pods: bool
    """The flush of long-waiting pods runs PreEnqueue again for gated ones."""
    unschedulable_gauge_drops_on_any_delete: bool
    """Deleting a pod from activeQ or backoffQ lowers ``unschedulable_pods`` for the plugins that rejected it."""
    hints_see_nominated_pods: bool
    """The hints of PodTopologySpread and InterPodAffinity count nominated pods as well as bound ones."""
    affinity_hint_on_own_labels: bool
    """InterPodAffinity retries a pod whose own labels change."""
    anti_affinity_hint_both_ways: bool
    """InterPodAffinity retries a pod if a pod is deleted whose anti-affinity selects it."""
    affinity_hints_read_namespaces: bool
    """The hints of InterPodAffinity match namespace selectors against a namespace's labels; otherwise against none."""
    deletion_hint_parses_affinity: bool
    """The hint of InterPodAffinity for a deleted pod fails if the waiting pod's affinity cannot be parsed."""
    fit_hint_on_shrunk_node: bool
    """A pod is requeued if its nominated node becomes too small for it."""
    condition_follows_generation: bool
    """A pod's condition is written again if only its observed generation is new."""

    # Filters and scores
    plugins_without_pre_filter: tuple[str, ...]
    """Plugins that have a PreFilter only in other versions."""
    image_volumes_count_in_image_locality: bool
    """Image volumes raise the image count that bounds the ImageLocality score."""
    negative_namespace_selector_matches_all: bool
    """A namespace selector of NotIn and DoesNotExist only, in the incoming pod's own terms, selects every namespace."""
    resize_footprint_is_max_of_totals: bool
    """A resized pod counts the largest of three totals; otherwise one total of per-container maxima."""
    image_volumes_add_to_image_locality: bool
    """The sizes of image volumes add to the ImageLocality score."""
    features_needed_by_pods: tuple[str, ...]
    """The declared features of nodes that the spec of a pod can ask for."""
    missing_features_are_named: bool
    """The message of NodeDeclaredFeatures lists the features that a node lacks."""
    empty_spread_selector_counts_all: bool
    """A spread constraint with an empty selector counts all pods of the namespace; otherwise none."""
    volume_limits_need_migration_annotation: bool
    """An in-tree Portworx volume counts toward a limit only if the CSINode lists its plugin as migrated."""
    csi_drivers_opt_in_to_be_required: bool
    """Only a CSIDriver with ``preventPodSchedulingIfMissing`` keeps pods off nodes that lack it; otherwise all."""
    storage_capacity_is_compared_exactly: bool
    """A claim and a storage capacity are compared without rounding them up to whole bytes."""
    balanced_score_is_gain: bool
    """The score of balance is how much the pod improves a node's balance; otherwise the balance with the pod."""
    scores_count_pod_level: bool
    """Scores count pod-level requests and the status of a resize. Containers get default requests in every pod."""
    pod_status_includes_overhead: bool
    """The overhead is subtracted from the totals in a pod's status; otherwise it counts in them and once more."""
    partial_limits_count: bool
    """A pod has a limit of CPU or memory if any container has one; otherwise all containers must have one."""
    amounts_saturate: bool
    """A request, or the sum of a node's requests, that exceeds 64 bits counts as the largest number."""

    # Dynamic resources
    dra_distinct_attribute_per_device: bool
    """``distinctAttribute`` holds between the devices of one request too, not only between requests."""
    dra_allocator_corrected_counters: bool
    """Shared counters are charged once per device, and given back on backtracking."""
    dra_detailed_allocator_errors: bool
    """A failing selector names its device and gives a hint."""
    dra_limit_error_names_request: bool
    """The error for too many devices in a claim names the request and has both counts."""
    dra_basic_allocator: bool
    """Without consumable capacity and binding conditions, an allocator runs that does not know their fields."""
    dra_pools_are_checked: bool
    """Incomplete and invalid pools are passed over, and counters belong to a pool; otherwise to a slice."""
    dra_early_device_taints: bool
    """Taint rules have no gate of their own, every effect repels, and an allocation lists no tolerations."""
    dra_early_consumable_capacity: bool
    """Each share consumes counters, ``distinctAttribute`` ignores values, and capacity is checked by position."""
    dra_early_list_attributes: bool
    """Selectors read lists only with DRAListTypeAttributes, constraints never; otherwise always, and with the gate."""
    dra_rule_without_selector_taints_all: bool
    """A taint rule without a selector applies to every device; otherwise to none."""
    dra_search_keeps_its_place: bool
    """The next device of a request comes after the last one, and the mode All stays in its subrequest."""
    dra_shares_hold_counters: bool
    """A device whose shares were allocated earlier has consumed its counters."""
    dra_admin_access_leaves_device_free: bool
    """A device that one claim of a pod gets with admin access stays free for the pod's other claims."""
    dra_admin_access_consumes_nothing: bool
    """Admin access takes neither counters nor a share of capacity."""
    dra_compact_config: bool
    """An allocation has each configuration once, and without names if it is for all requests."""
    dra_all_mode_lists_full_devices: bool
    """The mode All also asks for devices whose capacity is used up, and errors of capacities name their request."""
    dra_all_mode_rejects_one_node: bool
    """With the mode All, an incomplete or invalid pool rejects its nodes; otherwise it ends the attempt."""
    dra_shares_block_whole_device: bool
    """A device that is not shareable any more is in use while shares of it are allocated."""
    dra_qualified_capacity_names: bool
    """The name of a capacity means the same with and without the driver's domain."""
    dra_slice_values_are_parsed: bool
    """Constraints ignore the build metadata of versions, and a negative counter makes its pool invalid."""
    dra_refuses_fields_without_gate: bool
    """Lists in constraints, ``distinctAttribute`` and ``skipNodeOperations`` are rejected if their gates are off."""
    dra_timeout_rejects_one_node: bool
    """A search that exceeds ``filterTimeout`` rejects its node; otherwise it ends the attempt."""
    dra_post_filter_always_explains: bool
    """Without a deallocation, PostFilter says ``no new claims to deallocate`` or ``still not schedulable``."""
    dra_group_post_filter_explains: bool
    """DynamicResources adds a text to the message of a group that does not fit."""
    dra_has_score: bool
    """DynamicResources prefers nodes that can serve earlier subrequests."""
    dra_extended_resources_revised: bool
    """Extended resources of devices have scores, implied names and a hint, and init containers share devices."""
    dra_extra_node_resources: bool
    """DRANodeAllocatableResources uses ``status.extraNodeAllocatableResources``. Berth lacks the earlier forms."""
    dra_declared_feature_hint: bool
    """DynamicResources requeues pods when a node begins to declare DRAOptionalNodeOperations."""
    dra_owner_fault_names_kind: bool
    """The message about a generated claim with another owner says ``Pod``; otherwise ``pod``."""

    # Preemption
    preemption_success_message: bool
    """A successful preemption says where, and how many victims it takes."""
    budgets_cover_without_labels: bool
    """In preemption, a budget with an empty selector covers all pods, and pods without labels can be covered."""
    victims_tie_by_uid: bool
    """Of equally important victims, the one with the smaller uid is spared first; otherwise any of them."""
    needless_preemption_is_error: bool
    """It is an error if the dry run finds that a pod fits on a node without victims; otherwise the node is rejected."""
    victims_preempted_in_memory: bool
    """A victim in Permit or PreBind is requeued, and its event says so; otherwise it is rejected, or deleted."""
    victims_binding_volumes_are_deleted: bool
    """A victim in PreBind is deleted once VolumeBinding has begun to write its claims; otherwise it is requeued too."""
    terminating_victims_keep_nominations: bool
    """An asynchronous preemption whose victims are all terminating leaves the nominations of lower pods as they are."""
    nomination_ends_without_post_filter: bool
    """In a profile without PostFilter, a pod that fits nowhere loses its nomination."""
    resize_preemption_is_beta: bool
    """Preemption for resizes has the form that Berth follows; otherwise an earlier one."""

    # Pod groups
    pod_group_version: str
    """The API version of PodGroups."""
    pod_group_condition: str
    """The type of the condition that the scheduler writes on a PodGroup."""
    gang_stops_early: bool
    """The attempt of a gang ends as soon as its minimum is out of reach, and its message has the counts."""
    group_members_share_priority: bool
    """A group fails if a member has another priority or preemption policy."""
    has_pod_group_api: bool
    """The gate GenericWorkload brings PodGroups; otherwise only the first Workload API, which Berth lacks."""
    group_tree_max_depth: int
    """The most levels of a valid tree of pod groups."""
    composite_pod_group_version: str
    """The API version of CompositePodGroups."""
    gang_scheduling_has_permit: bool
    """GangScheduling extends Permit, and runs at PlacementFeasible whatever the profile lists there."""
    group_messages_name_objects: bool
    """Messages about groups name the group or pod at fault, and an invalid group's condition has its own reason."""
    child_groups_must_suit_parents: bool
    """A tree of groups fails if priorities, preemption policies, scheduling policies or disruption modes conflict."""
    empty_label_is_topology_domain: bool
    """The nodes whose topology label is empty form a placement."""
    placement_generators_combine: bool
    """A profile may have several PlacementGenerate plugins. Their placements are intersected."""
    group_without_victims_is_unresolvable: bool
    """If a group's preemption finds no pod to evict, no further PodGroupPostFilter plugin is asked."""


class Features(msgspec.Struct, frozen=True, kw_only=True):
    """The gates and behaviours in force. Recordings store *patch*, the patch release that has these behaviours."""

    gates: FeatureGates
    behaviours: Behaviours
    patch: int

    def enabled(self, gate: str) -> bool:
        return self.gates.enabled(gate)
