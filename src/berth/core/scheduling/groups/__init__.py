"""The attempts of pod groups, from the queue to the bindings.

An attempt passes these modules in this order:

1. `group_cycle` collects the inputs of a cycle. `member_checks` and `shortages` may refuse the group without a search.
2. `search/` finds nodes or victims. It reads the cluster, and knows neither the queue nor the API server.
3. `commit` carries out its decision, and `group_binding` binds the members.
4. `group_reports` tells users why the group waits.

After a failure, `shortages` notes a `room_shortage`, also for a single pod of a team. It says when freed room can help.
"""
