apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: podgroups.scheduling.volcano.sh
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.11.0
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
spec:
  group: scheduling.volcano.sh
  scope: Namespaced
  names: {kind: PodGroup, listKind: PodGroupList, singular: podgroup, plural: podgroups, shortNames: [pg, podgroup-v1beta1]}
  versions:
    - name: v1beta1
      served: true
      storage: true
      # No subresource for the status, as in Volcano: its clients write spec and status together.
      additionalPrinterColumns:
        - {name: Status, type: string, jsonPath: .status.phase}
        - {name: MinMember, type: integer, jsonPath: .spec.minMember}
        - {name: Runnings, type: integer, jsonPath: .status.running}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Queue, type: string, jsonPath: .spec.queue, priority: 1}
      schema:
        openAPIV3Schema:
          type: object
          description: Pods that are scheduled together. Their annotation scheduling.k8s.io/group-name has the name of this object.
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                minMember: {type: integer, format: int32, minimum: 0, description: No pod of the group is bound until this many fit.}
                minTaskMember:
                  type: object
                  description: The members that each task must have among them. A pod names its task in volcano.sh/task-spec.
                  additionalProperties: {type: integer, format: int32}
                minResources:
                  type: object
                  description: The group does not start until its queue and the nodes have these resources free.
                  additionalProperties:
                    x-kubernetes-int-or-string: true
                    pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
                queue:
                  type: string
                  description: The Queue of the pods. Without one, it is the queue named default.
                priorityClassName: {type: string, description: Orders the group among those that wait.}
                networkTopology:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  description: The widest domain of the network that the group may span.
                  properties:
                    mode: {type: string, default: hard, enum: [hard, soft]}
                    highestTierAllowed: {type: integer}
                    highestTierName: {type: string}
                subGroupPolicy:
                  type: array
                  description: Divides the pods into subgroups that start whole.
                  items:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    properties:
                      name: {type: string}
                      subGroupSize: {type: integer, format: int32, default: 1, minimum: 1}
                      minSubGroups: {type: integer, format: int32, default: 0, minimum: 0}
                      matchLabelKeys: {type: array, items: {type: string}}
                      labelSelector:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: The pods to which the policy applies.
                        x-kubernetes-map-type: atomic
                        properties:
                          matchLabels: {type: object, additionalProperties: {type: string}}
                          matchExpressions:
                            type: array
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                              required: [key, operator]
                              properties:
                                key: {type: string}
                                operator: {type: string}
                                values: {type: array, items: {type: string}}
                      networkTopology:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: The widest domain of the network that a subgroup may span.
                        properties:
                          mode: {type: string, default: hard, enum: [hard, soft]}
                          highestTierAllowed: {type: integer}
                          highestTierName: {type: string}
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                phase: {type: string, description: "Pending, Inqueue, Running, Unknown or Completed."}
                running: {type: integer, format: int32, description: Pods in the phase Running.}
                succeeded: {type: integer, format: int32, description: Pods in the phase Succeeded.}
                failed: {type: integer, format: int32, description: Pods in the phase Failed.}
                conditions:
                  type: array
                  items:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      transitionID: {type: string}
                      lastTransitionTime: {type: string, format: date-time}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: queues.scheduling.volcano.sh
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.11.0
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
spec:
  group: scheduling.volcano.sh
  scope: Cluster
  names: {kind: Queue, listKind: QueueList, singular: queue, plural: queues, shortNames: [q, queue-v1beta1]}
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Parent, type: string, jsonPath: .spec.parent}
        - {name: State, type: string, jsonPath: .status.state}
        - {name: Allocated, type: string, jsonPath: .status.allocated}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Deserved, type: string, jsonPath: .spec.deserved}
        - {name: Capability, type: string, jsonPath: .spec.capability}
      schema:
        openAPIV3Schema:
          type: object
          description: The guarantee, the limit and the weight of a team. Queues form a tree, and pods are in its leaves.
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                parent: {type: string, description: "The Queue above this one. Without one, it is root."}
                weight: {type: integer, format: int32, default: 1, minimum: 1, maximum: 65535, description: Its part of the idle room.}
                deserved:
                  type: object
                  description: The guarantee. Others may borrow it while it is idle.
                  additionalProperties:
                    x-kubernetes-int-or-string: true
                    pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
                capability:
                  type: object
                  description: The limit. A resource that is not named has none.
                  additionalProperties:
                    x-kubernetes-int-or-string: true
                    pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
                guarantee:
                  type: object
                  properties:
                    resource:
                      type: object
                      description: The part of the guarantee that is never lent.
                      additionalProperties:
                        x-kubernetes-int-or-string: true
                        pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
                reclaimable: {type: boolean, description: "If false, other queues cannot ask back what this one borrows."}
                type: {type: string, description: Berth ignores it.}
                priority: {type: integer, format: int32, description: Berth ignores it.}
                dequeueStrategy: {type: string, default: traverse, enum: [fifo, traverse], description: Berth ignores it.}
                affinity:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  description: Berth ignores it.
                  properties:
                    nodeGroupAffinity:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        requiredDuringSchedulingIgnoredDuringExecution: {type: array, items: {type: string}}
                        preferredDuringSchedulingIgnoredDuringExecution: {type: array, items: {type: string}}
                    nodeGroupAntiAffinity:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        requiredDuringSchedulingIgnoredDuringExecution: {type: array, items: {type: string}}
                        preferredDuringSchedulingIgnoredDuringExecution: {type: array, items: {type: string}}
                extendClusters:
                  type: array
                  description: Berth ignores it.
                  items:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    properties:
                      name: {type: string}
                      weight: {type: integer, format: int32}
                      capacity:
                        type: object
                        additionalProperties:
                          x-kubernetes-int-or-string: true
                          pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
            status:
              type: object
              default: {}
              x-kubernetes-preserve-unknown-fields: true
              properties:
                state:
                  type: string
                  description: No pod starts in a Closed or Closing queue.
                  enum: [Open, Closing, Closed, Unknown]
                  default: Open
                allocated:
                  type: object
                  description: The requests of the pods that have a node.
                  additionalProperties:
                    x-kubernetes-int-or-string: true
                    pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
                pending: {type: integer, format: int32, description: PodGroups in the phase Pending.}
                inqueue: {type: integer, format: int32, description: PodGroups in the phase Inqueue.}
                running: {type: integer, format: int32, description: PodGroups in the phase Running.}
                unknown: {type: integer, format: int32, description: PodGroups in the phase Unknown.}
                completed: {type: integer, format: int32, description: PodGroups in the phase Completed.}
                reservation:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  description: Berth ignores it.
                  properties:
                    nodes: {type: array, items: {type: string}}
                    resource:
                      type: object
                      additionalProperties:
                        x-kubernetes-int-or-string: true
                        pattern: '^[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$'
