"""Cheap checks of decoded pods and nodes. An exported object that passes them needs no full validation."""

import msgspec

from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.quantity import QuantityError, nano_value

_encode = msgspec.msgpack.Encoder().encode


def is_well_formed(obj: Pod | Node) -> bool:
    """Return True if the object has the required fields, and valid numbers in those that the scheduler reads."""
    try:
        if isinstance(obj, Pod):
            _encode(obj.spec)  # as the core does, which fails for a number beyond 64 bits
            containers = obj.spec.containers + obj.spec.init_containers
            lists = [each.resources.requests for each in containers]
            has_required_fields = bool(containers) and all(each.name for each in containers)
        else:
            lists = [obj.status.allocatable]
            has_required_fields = all(taint.key and taint.effect for taint in obj.spec.taints)
        for amounts in lists:
            for text in amounts.values():
                nano_value(text)
    except QuantityError, OverflowError:
        return False
    return has_required_fields and all(each.uid and each.kind and each.name for each in obj.metadata.owner_references)
