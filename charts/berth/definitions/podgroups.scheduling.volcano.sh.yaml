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
        x-kubernetes-preserve-unknown-fields: true  # only without lookups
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
                {{- /* Volcano's admission relies on this default. Elsewhere it would override the queue in a pod's annotation. */}}
                {{- if .hasVolcano }}
                default: default
                {{- end }}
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
