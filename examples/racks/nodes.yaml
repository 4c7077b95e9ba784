# Two blocks of two racks. Each node has 8 GPUs.
apiVersion: v1
kind: NodeList
items:
  - metadata: {name: a1-1, labels: {example.com/block: a, example.com/rack: a1}}
    status: &size {allocatable: {cpu: "64", memory: 512Gi, nvidia.com/gpu: "8", pods: "110"}}
  - metadata: {name: a1-2, labels: {example.com/block: a, example.com/rack: a1}}
    status: *size
  - metadata: {name: a1-3, labels: {example.com/block: a, example.com/rack: a1}}
    status: *size
  - metadata: {name: a1-4, labels: {example.com/block: a, example.com/rack: a1}}
    status: *size
  - metadata: {name: a2-1, labels: {example.com/block: a, example.com/rack: a2}}
    status: *size
  - metadata: {name: a2-2, labels: {example.com/block: a, example.com/rack: a2}}
    status: *size
  - metadata: {name: b1-1, labels: {example.com/block: b, example.com/rack: b1}}
    status: *size
  - metadata: {name: b1-2, labels: {example.com/block: b, example.com/rack: b1}}
    status: *size
  - metadata: {name: b1-3, labels: {example.com/block: b, example.com/rack: b1}}
    status: *size
  - metadata: {name: b2-1, labels: {example.com/block: b, example.com/rack: b2}}
    status: *size
  - metadata: {name: b2-2, labels: {example.com/block: b, example.com/rack: b2}}
    status: *size
  - metadata: {name: b2-3, labels: {example.com/block: b, example.com/rack: b2}}
    status: *size
