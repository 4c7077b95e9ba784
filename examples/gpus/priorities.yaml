apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: large-job}
value: 100
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: notebook}
value: 100  # the same, so that a large job evicts no notebook
preemptionPolicy: Never  # a notebook evicts nothing
