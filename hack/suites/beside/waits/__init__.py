"""Scenes that measure both sides of Berth's protection: the pods that kubelets reject, and how long Berth's pods wait.

Each play has a control plane of its own. kube-scheduler has its default rate limit, and Berth runs as its chart says.

Read `scenes.py` first, which lists the scenes and plays one. A scene gets an `Arena` (`arena.py`), and returns an
`Observation`, from which `results.py` makes a row of the final table and its problems.
The names of the pods on Berth's side start with `own-`, and those of other schedulers with `foreign-`.
"""
