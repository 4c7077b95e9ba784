"""Berth: a drop-in replacement for kube-scheduler, in Python.

Berth adds gang scheduling, quotas, explanations for pending pods and a simulator. Plugin authors need only the public
modules `berth.v1` and `berth.testing`. To learn the internals, read ``ARCHITECTURE.md``, and then:

- `api`: Kubernetes objects as structs.
- `core`: all scheduling decisions, without I/O. Start with `core.scheduler`.
- `kube` and `process`: the API client, and the informers, writes and leader election around the core.
- `simulated` and `tools`: a simulated cluster, and the tools that explain, simulate and replay decisions.
- `contrib`: the bundled plugins.
- `cli`: the commands.
"""

__version__ = "0.11.0"
