# A queue that may use 2 of the 4 fast GPUs, and all others.
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: h100}
spec:
  selectors: [{cel: {expression: 'device.attributes["gpu.example.com"].model == "H100"'}}]
---
apiVersion: scheduling.volcano.sh/v1beta1
kind: Queue
metadata: {name: speech}
spec:
  deserved: {h100.deviceclass.resource.k8s.io/devices: 1}
  capability: {h100.deviceclass.resource.k8s.io/devices: 2, l4.deviceclass.resource.k8s.io/devices: 4}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: l4}
spec:
  selectors: [{cel: {expression: 'device.attributes["gpu.example.com"].model == "L4"'}}]
---
apiVersion: v1
kind: Node
metadata: {name: mixed}
status:
  allocatable: {cpu: "64", memory: 512Gi, pods: "110"}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: mixed}
spec:
  driver: gpu.example.com
  nodeName: mixed
  pool: {name: mixed, generation: 1, resourceSliceCount: 1}
  devices:
    - {name: h100-0, attributes: {model: {string: H100}}}
    - {name: h100-1, attributes: {model: {string: H100}}}
    - {name: h100-2, attributes: {model: {string: H100}}}
    - {name: h100-3, attributes: {model: {string: H100}}}
    - {name: l4-0, attributes: {model: {string: L4}}}
    - {name: l4-1, attributes: {model: {string: L4}}}
    - {name: l4-2, attributes: {model: {string: L4}}}
    - {name: l4-3, attributes: {model: {string: L4}}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: h100}
spec:
  spec:
    devices:
      requests: [{name: gpu, exactly: {deviceClassName: h100}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: train}
spec:
  replicas: 3
  selector: {matchLabels: {app: train}}
  template:
    metadata:
      labels: {app: train}
      annotations: {scheduling.volcano.sh/queue-name: speech}
    spec:
      resourceClaims: [{name: gpu, resourceClaimTemplateName: h100}]
      containers: [{name: main, image: "nginx:1", resources: {claims: [{name: gpu}]}}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: l4}
spec:
  spec:
    devices:
      requests: [{name: gpu, exactly: {deviceClassName: l4}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: serve}
spec:
  replicas: 3
  selector: {matchLabels: {app: serve}}
  template:
    metadata:
      labels: {app: serve}
      annotations: {scheduling.volcano.sh/queue-name: speech}
    spec:
      resourceClaims: [{name: gpu, resourceClaimTemplateName: l4}]
      containers: [{name: main, image: "nginx:1", resources: {claims: [{name: gpu}]}}]
