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
        x-kubernetes-preserve-unknown-fields: true  # only without lookups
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
                x-kubernetes-preserve-unknown-fields: true  # only without lookups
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
            {{- /* Volcano's controller would not store a state that it sees already, so the state would vanish with this CRD. */}}
            {{- if not .hasVolcano }}
            default: {}
            {{- end }}
            x-kubernetes-preserve-unknown-fields: true
            properties:
              state:
                type: string
                description: No pod starts in a Closed or Closing queue.
                enum: [Open, Closing, Closed, Unknown]
                {{- if not .hasVolcano }}
                default: Open
                {{- end }}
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
