"""The procedure of `kubectl why`: it decides whom to ask, and combines causes and remedies into one answer.

1. `question` takes a command's question to its answer.
2. `leader_query` asks the running scheduler, and `leader_answers` completes that reply.
3. `copy_loading` loads a copy of the cluster, and `cluster_copy_answers` finds the pods and workloads on it.
4. `procedure` lists the steps of the answer about one pod, which use `berth.tools.explain` and `berth.tools.remedies`.
5. `pod_names` and `pod_arguments` find the pods that the user means.
"""
