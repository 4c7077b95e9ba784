apiVersion: v1
kind: Pod
metadata: {name: notebook}
spec:
  schedulerName: volcano
  priorityClassName: notebook
  tolerations: [{key: nvidia.com/gpu, operator: Exists}]
  containers:
    - name: main
      image: registry.k8s.io/pause:3.10  # in place of Jupyter
      resources: {limits: {nvidia.com/gpu: 1}}
