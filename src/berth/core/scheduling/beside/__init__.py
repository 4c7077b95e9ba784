"""Shares nodes with other schedulers, so that no room is given twice and neither side starves.

No scheduling cycle and no node is changed. `foreign_pods` knows what the others may bind, `binding_wait` delays a
binding that could collide with theirs, `placeholders` makes them keep room, and `passed_over` finds the pods that keep
losing room to them.
"""
