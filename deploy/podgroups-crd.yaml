apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: podgroups.scheduling.x-k8s.io
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.11.0
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
spec:
  group: scheduling.x-k8s.io
  scope: Namespaced
  names: {kind: PodGroup, listKind: PodGroupList, singular: podgroup, plural: podgroups, shortNames: [pg, pgs]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Phase, type: string, jsonPath: .status.phase}
        - {name: MinMember, type: integer, jsonPath: .spec.minMember}
        - {name: Running, type: integer, jsonPath: .status.running}
        - {name: Succeeded, type: integer, jsonPath: .status.succeeded}
        - {name: Failed, type: integer, jsonPath: .status.failed}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        # No defaults: controllers compare the stored spec with their own, and would update it for ever.
        openAPIV3Schema:
          type: object
          description: Pods that are scheduled together. Their label scheduling.x-k8s.io/pod-group has the name of this object.
          properties:
            spec:
              type: object
              properties:
                minMember:
                  type: integer
                  format: int32
                  minimum: 1
                  description: No pod of the group is bound until this many fit.
                minResources:
                  type: object
                  description: The group does not start until all nodes together have these resources free.
                  additionalProperties:
                    x-kubernetes-int-or-string: true
                    pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
                scheduleTimeoutSeconds:
                  type: integer
                  format: int32
                  description: Time limit for retrying the bindings of the group. 0 stands for the scheduler's default.
            status:
              type: object
              properties:
                phase: {type: string, description: "Pending, Scheduling, Running, Finished or Failed."}
                running: {type: integer, format: int32, description: Pods in the phase Running.}
                succeeded: {type: integer, format: int32, description: Pods in the phase Succeeded.}
                failed: {type: integer, format: int32, description: Pods in the phase Failed.}
                occupiedBy: {type: string, description: "The owners of the first pod, as namespace/name."}
                scheduleStartTime: {type: string, format: date-time, description: When the group first started.}
