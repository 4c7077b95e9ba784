"""Explains why a pod is pending, or why it got its node. This is the logic behind `kubectl why`.

A FailedScheduling event only counts rejections, as in "3 Insufficient cpu". This package schedules the pod in a dry
run, chooses one main cause, adds names and numbers, and suggests a next step. `berth.tools.remedies` searches for
verified remedies separately.

The code runs in the *leader* (the active scheduler process), and in the CLI on a *cluster copy* (an in-memory
simulation). Only the leader knows the real scheduling queue and reservations. The CLI infers them from pod conditions.

Read the modules in this order:

1. `document` defines the result, `Explanation`, and `diagnosis` the form that an answer has until its last step.
2. `explanation.diagnose` makes the dry run, and `pods` interprets it by the pod's state.
3. `nodes` finds the nodes that come closest to fitting the pod, and describes each rejection as an `Obstacle`: a cause
   with advice. It builds on `facts`.
4. `batch` finds the causes of gangs and quotas, and `cause_order` ranks all causes.
5. `messages` adds what kubelets, provisioners, autoscalers and Kueue report, and `placement` checks bound pods.
6. `recommendation` chooses the advice, and `cause_sentences` writes the `Explanation`.
7. `overview` covers many pods, and `workloads` those that do not exist.

`berth.tools.answers.procedure` lists the steps of a complete answer.

A step passes facts to the next one in fields, such as those of `Obstacle`, and asks for another wording with a
parameter, such as `formatting.NodeWords`.

The package does no I/O, and undoes its temporary changes to the cache. Scheduling pauses while the leader explains a
pod, so large scans have limits. `formatting.Viewer` redacts the names that a user lacks permission to see.

The nearest equivalent in kube-scheduler is `FitError`, which turns a cycle's `Diagnosis` into the event's message.
"""
