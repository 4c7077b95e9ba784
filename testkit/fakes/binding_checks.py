"""Safety checks that allow every binding, for tests of something else."""

from types import SimpleNamespace

from berth.kube.post_binding import BindingChecks

UNCHECKED = BindingChecks(may_bind=lambda: True, recheck_node=lambda: "", on_interruption=lambda: None)
UNGUARDED = SimpleNamespace(must_wait=lambda _uid: False, recheck_node=lambda _uid: "", add=lambda _uid: None)
