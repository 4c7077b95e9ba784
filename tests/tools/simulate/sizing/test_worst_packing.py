import random
from itertools import product

import numpy as np
import pytest
from testkit.effort import cases

from berth.tools.simulate.sizing.worst_packing import WorstPacking

EXAMPLES = {
    "the others request too little": ([1, *[0.5] * 4, 1.5], True),
    "the others are too few": ([1, 2, 2, 2], True),
    "two of the others fill each node": ([1, 1.5, 1.5, 1.5, 1.5], False),
    "the pod is larger than any gap": ([4], False),
}


@pytest.mark.parametrize(("cpus", "fits"), EXAMPLES.values(), ids=EXAMPLES)
def test_the_first_pod_on_two_nodes_with_three_free_cpus(cpus, fits):
    packing = WorstPacking(np.array(cpus, dtype=float)[:, None], np.array([[8.0]]))
    assert packing.has_node_for(0, np.array([[3.0], [3.0]])) == fits


def can_be_crowded_out(pod, others, free):
    """Try each way to put some of the other pods on the nodes."""
    choices = np.array(list(product(range(len(free) + 1), repeat=len(others))))
    left = np.stack([amounts - (choices == node) @ others for node, amounts in enumerate(free)], axis=1)
    is_possible = (left >= 0).all(axis=(1, 2))
    has_room = (left >= pod).all(axis=2).any(axis=1)
    return (is_possible & ~has_room).any()


def test_no_placement_of_the_other_pods_refutes_a_proof():
    draw = random.Random(1)
    proofs = 0
    for _ in range(cases(2000)):
        requests = np.array([[draw.randint(0, 3), draw.randint(0, 5)] for _ in range(draw.randint(2, 5))], dtype=float)
        free = np.array([[draw.randint(1, 7), draw.randint(2, 11)] for _ in range(draw.randint(1, 3))], dtype=float)
        if WorstPacking(requests, np.array([[7.0, 11.0]])).has_node_for(0, free):
            proofs += 1
            assert not can_be_crowded_out(requests[0], requests[1:], free), (requests, free)
    assert proofs > cases(2000) / 4
