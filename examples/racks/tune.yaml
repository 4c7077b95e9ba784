# Five workers that must share a rack.
apiVersion: scheduling.volcano.sh/v1beta1
kind: PodGroup
metadata:
  name: tune
spec:
  minMember: 5
  networkTopology:
    mode: hard
    highestTierName: example.com/rack
---
apiVersion: batch/v1
kind: Job
metadata:
  name: tune
spec:
  completionMode: Indexed
  completions: 5
  parallelism: 5
  template:
    metadata:
      annotations:
        scheduling.k8s.io/group-name: tune
    spec:
      restartPolicy: Never
      containers:
        - name: main
          image: registry.k8s.io/pause:3.10
          resources:
            requests:
              cpu: 48
            limits:
              nvidia.com/gpu: 8
