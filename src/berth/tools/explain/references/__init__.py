"""Resolves the names that a pod refers to: claims, classes, hosts, resources and its scheduler.

A name that leads nowhere blocks the pod whatever the nodes and queues offer, so it comes before their causes. Start
reading at `missing_names`, which has the table of the kinds of names. `pod_references` finds the missing names of each
kind, and `known_objects` says which objects exist.
"""
