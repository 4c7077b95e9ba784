"""The attempts of pod groups: the search for nodes, preemption, bindings and reports."""
