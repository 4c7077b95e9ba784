apiVersion: batch/v1
kind: Job
metadata:
  name: train
  annotations: {scheduling.volcano.sh/group-min-member: "2"}
spec:
  completionMode: Indexed
  parallelism: 2
  completions: 2
  backoffLimitPerIndex: 100  # failures of each pod; when one is drained, the others may fail
  maxFailedIndexes: 0  # end the Job once one pod has failed for good
  podFailurePolicy:  # an eviction does not count as a failure
    rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]
  template:
    spec:
      schedulerName: volcano
      restartPolicy: Never
      tolerations: [{key: nvidia.com/gpu, operator: Exists}]
      containers: [{name: main, image: "busybox:1", command: [sleep, "3600"], resources: {limits: {nvidia.com/gpu: 8}}}]
