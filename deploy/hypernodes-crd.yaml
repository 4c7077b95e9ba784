apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: hypernodes.topology.volcano.sh
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.11.0
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
spec:
  group: topology.volcano.sh
  scope: Cluster
  names: {kind: HyperNode, listKind: HyperNodeList, singular: hypernode, plural: hypernodes, shortNames: [hn]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Tier, type: integer, jsonPath: .spec.tier}
        - {name: TierName, type: string, jsonPath: .spec.tierName}
        - {name: NodeCount, type: integer, jsonPath: .status.nodeCount}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: One domain of the network, such as a rack or a block.
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              required: [tier]
              properties:
                tier: {type: integer, minimum: 0, description: A lower tier is a narrower level.}
                tierName: {type: string, description: The name by which gangs ask for this level.}
                members:
                  type: array
                  items:
                    type: object
                    required: [type]
                    properties:
                      type: {type: string, enum: [Node, HyperNode], description: A HyperNode must have a lower tier than this one.}
                      selector:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        properties:
                          exactMatch:
                            type: object
                            properties: {name: {type: string}}
                          regexMatch:
                            type: object
                            properties: {pattern: {type: string}}
                          labelMatch:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            description: A label selector for nodes.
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
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              description: Only Volcano's controller writes it.
              properties:
                nodeCount: {type: integer, format: int64}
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
                      observedGeneration: {type: integer, format: int64}
                      lastTransitionTime: {type: string, format: date-time}
