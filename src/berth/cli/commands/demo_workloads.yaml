# The Deployments of the demo: a title for people, how many pods, and the template of the pods.
- title: no constraints
  replicas: 12
  pod:
    metadata: {labels: {app: plain}}
    spec:
      containers: [{name: main, image: registry.example/web:1, resources: {requests: {cpu: 500m, memory: 512Mi}}}]
- title: one per node, spread over the zones
  replicas: 9
  pod:
    metadata: {labels: {app: spread}}
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: spread}}
      containers:
        - name: main
          image: registry.example/api:1
          ports: [{containerPort: 8080, hostPort: 8080}]
          resources: {requests: {cpu: 250m, memory: 256Mi}}
- title: only in zone-b
  replicas: 6
  pod:
    metadata: {labels: {app: zonal}}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [zone-b]}]
      containers: [{name: main, image: registry.example/db:1, resources: {requests: {cpu: "1", memory: 4Gi}}}]
- title: on the tainted GPU pool, with a toleration
  replicas: 4
  pod:
    metadata: {labels: {app: training}}
    spec:
      nodeSelector: {pool: gpu}
      tolerations: [{key: pool, operator: Equal, value: gpu, effect: NoSchedule}]
      containers: [{name: main, image: registry.example/train:1, resources: {requests: {cpu: "4", example.com/gpu: "1"}, limits: {example.com/gpu: "1"}}}]
- title: larger than any node
  replicas: 1
  pod:
    metadata: {labels: {app: giant}}
    spec:
      containers: [{name: main, image: registry.example/giant:1, resources: {requests: {cpu: "64", memory: 1Ti}}}]
