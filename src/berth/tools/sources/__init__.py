"""Loads the cluster state that commands such as `kubectl why` and `berth simulate` work on.

A *source* is a live cluster, a manifest file, a folder or archive, a table of jobs, or a scheduler's dump or recording.
Each source becomes a `Snapshot`: Kubernetes objects as JSON, plus notes that tell the user what is missing.

The word `live` always means the cluster, so a file of that name needs a path such as `./live`. A file or folder called
`example` takes precedence over the built-in cluster.

Read the modules in this order:

1. `files` detects the format of a local source, and merges snapshots.
2. `manifests` parses YAML and JSON. `folders` and `archives` find the manifests among other files.
   `bounded_reader` reads and unpacks each file within the command's budget. `pod_items` decodes running pods straight
   into the scheduler's struct, for files and live clusters alike.
3. `job_table` converts a table to Jobs. `table_text`, `table_rows`, `table_values`, `slurm` and `slurm_json` parse
   the table, and `table_priorities` fits its priorities into the range of a PriorityClass.
4. `live` lists a cluster through its API server. `leader` queries the running scheduler instead.

This package never modifies a cluster. An invalid object that scheduling needs is an `InputError`. Other invalid objects
are skipped, and reported by `skipped_note`.

The nearest equivalent is kubectl's resource.Builder, which turns command-line arguments into a list of objects.
"""
