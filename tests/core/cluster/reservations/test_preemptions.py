"""A preemptor is not retried until its last victim terminates."""

from berth.core.cluster.cache import Cluster


def test_a_preemptor_keeps_waiting_for_a_victim_that_another_one_has_given_up():
    preemptions = Cluster().preemptions
    for preemptor in ("first", "second"):
        preemptions.started(preemptor)
        preemptions.reached_last(preemptor, "victim")
    preemptions.ended("first", "victim")
    assert preemptions.gated == {"second"}
    preemptions.pod_terminates("victim")
    assert preemptions.gated == set()
