"""Shares nodes with other schedulers, so that no room is given twice and neither side starves.

No scheduling cycle and no node is changed. `foreign_pods` knows what the others may bind, and `foreign_bindings` what
they are binding. `binding_wait` delays a binding that could collide with theirs, for as long as their `pace` demands.
`placeholders` makes them keep room, and `passed_over` finds the pods for which the `next_slots` must be kept.
"""
