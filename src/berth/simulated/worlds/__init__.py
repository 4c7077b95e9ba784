"""An in-memory copy of a cluster that runs Berth's real scheduler core in virtual time.

`berth simulate`, `berth size` and `berth explain` use the copy to answer what-if questions without changing a real
cluster. Variables call the copy a *world*. Its *sources* are the inputs: manifests, exports, dumps or a live cluster.

Read the modules in this order:

1. `snapshot`: `Snapshot`, the content of the sources. `input_limits` and `workload_sizes` bound it, and
   `running_pods` and `lazy_pod_cache` spare most commands the manifests of running pods.
2. `simulated_cluster`: `SimulatedCluster`, the entry point, with the event loop and rollback.
3. `simulated_api_server` and `loading`: the object store, and how the snapshot gets into it.
4. `simulated_scheduler` and `core_link`: the scheduler core, its informers and its writes.
5. `workloads` and `pod_lifecycle`: the controllers and the kubelets. `gangs` and `checkpoints` model the applications.

A source object with a UID already exists, and is stored without admission. An object without a UID is a new manifest,
and is applied. Stored objects are shared, and must not be mutated. Time jumps from timer to timer, and generated names
and UIDs are deterministic, so that a run is reproducible.

The nearest equivalent in Kubernetes is the scheduler_perf test harness, which also runs an API server, the scheduler
and some controllers together, but in real time.
"""
