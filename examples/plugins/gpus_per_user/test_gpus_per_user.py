from berth.testing import a_node, a_pod, a_world, check_plugin
from gpus_per_user import GPU, USER, GpusPerUser

NODES = [a_node(f"n{number}", resources={GPU: "8"}) for number in range(3)]


def job(name, user, gpus, **fields):
    return a_pod(name, labels={USER: user}, requests={GPU: str(gpus)}, **fields)


def test_a_user_waits_for_the_end_of_an_own_job():
    world = a_world(*NODES, job("first", "u1", 6), plugins=[GpusPerUser])
    assert "the user's limit" in world.place(job("second", "u1", 4)).message
    assert world.place(job("other", "u2", 4)).node
    world.delete(job("first", "u1", 6))
    assert world.outcome(job("second", "u1", 4)).node


def test_a_sweep_evicts_only_for_the_pod_that_may_start():
    world = a_world(*NODES, *(job(user, user, 8) for user in ("u2", "u3", "u4")), plugins=[GpusPerUser])
    sweep = [job(f"sweep-{number}", "u1", 8, priority=10) for number in range(3)]
    world.update(*sweep)
    assert len(world.evicted) == 1
    assert sum(bool(world.outcome(pod).node) for pod in sweep) == 1


def test_rules():
    check_plugin(GpusPerUser, *NODES, job("a", "u1", 6), job("b", "u1", 4))
