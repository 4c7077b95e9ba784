apiVersion: v1
kind: Service  # gives each worker a host name
metadata: {name: train}
spec:
  clusterIP: None
  selector: {batch.kubernetes.io/job-name: train}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: train
  annotations: {scheduling.volcano.sh/group-min-member: "2"}
spec:
  completionMode: Indexed
  completions: 2
  parallelism: 2
  backoffLimitPerIndex: 100  # failures of each worker; when one is drained, all others fail
  maxFailedIndexes: 0
  podFailurePolicy:  # an eviction does not count as a failure
    rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]
  template:
    spec:
      schedulerName: volcano
      subdomain: train
      restartPolicy: Never
      tolerations: [{key: nvidia.com/gpu, operator: Exists}]
      volumes: [{name: shm, emptyDir: {medium: Memory}}]
      containers:
        - name: main
          image: pytorch/pytorch:2.8.0-cuda12.8-cudnn9-runtime
          command: [torchrun, --nnodes=2, --nproc-per-node=8, --node-rank=$(JOB_COMPLETION_INDEX), --master-addr=train-0.train]
          args: [--no-python, sleep, "3600"]  # in place of your script
          resources: {limits: {nvidia.com/gpu: 8}}
          volumeMounts: [{name: shm, mountPath: /dev/shm}]
