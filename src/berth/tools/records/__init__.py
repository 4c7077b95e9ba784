"""Writes, reads and replays the files that let a user investigate a scheduler's decisions offline.

A *dump* is the scheduler's state at one time. A *recording* also has the later object changes and scheduling decisions.
It is a folder of *segments*: files that each start with the full state, so that old ones can be deleted. Both formats
are JSON Lines.

Read the modules in this order:

1. `lines` defines the format, `encoding` serializes and redacts it, and `recording_files` does the file I/O.
   `migrations` converts what earlier releases wrote. `input_budget` bounds these files, and those of other sources.
2. `capture` and `dumps` produce the lines of the state. `hidden_names` anonymizes a dump, and introduces its helpers.
3. `point_in_time` reconstructs the cluster's manifests at a given time.
4. `replay` reruns each decision on the recorded state, and compares the results. `simulate_onward` simulates the
   consequences of deciding differently.

Free text that may contain secrets is removed before writing.

The nearest equivalent of a dump is kube-scheduler's CacheDumper, which logs the cache and the scheduling queue.
"""
