"""The procedure of `kubectl why`: it decides whom to ask, and combines causes and remedies into one answer.

1. `question` takes a command's question to its answer.
2. `leader_query` asks the running scheduler, and `leader_answers` completes that reply.
3. `copy_loading` loads a copy of the cluster. `cluster_copy_answers` answers from it, with `berth.tools.explain` and
   `berth.tools.remedies`.
4. `pod_names` and `pod_arguments` find the pods that the user means.
"""
