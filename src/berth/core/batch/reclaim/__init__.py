"""Quota-aware preemption, which lets a tenant queue *reclaim* its guarantee from queues that borrow.

For example, queues A and B are each guaranteed 8 of 16 GPUs, and A uses 12. A job of 8 GPUs in B may preempt 4 GPUs of
A, whatever their priority. The nearest equivalent is the preemption of scheduler-plugins' CapacityScheduling.

This package only decides which pods may be victims, and ranks them. `berth.core.framework.preemption` searches the
nodes. The sibling package `quotas` does the accounting, and defines *unit*, *level*, *load* and *charge*.

Read the modules in this order:

1. `policy` has the entry point, `QuotaPolicy`.
2. `candidates`, `victim_order` and `cascades` select and rank victims in other queues.
3. `victim_rules` validates a whole set of victims, using `gang_victims`, `victim_substitution` and `shortfall`.
4. `repelling_borrowers` and `relocation`, with `movable_pods`, offer more victims if no other plan exists.
5. `reclaim_messages` and `unreclaimable` explain the outcome.
6. `terminating_borrowers` finds the pods that were deleted with too long a grace period.

Invariants: a job reclaims only if it is within guarantee once its victims are gone. A gang that preemption takes below
its minimum loses all its members in that queue. Pods without a queue are never reclaimed.
"""
