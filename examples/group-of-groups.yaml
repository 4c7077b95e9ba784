# Both children share one zone, and each child gets one rack in that zone.
apiVersion: scheduling.k8s.io/v1alpha3
kind: CompositePodGroup
metadata: {name: serving, namespace: default}
spec:
  workloadRef: {workloadName: model, templateName: serving}
  schedulingPolicy: {gang: {minGroupCount: 2}}
  schedulingConstraints: {topology: [{key: zone}]}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: prefill, namespace: default}
spec:
  parentCompositePodGroupName: serving
  workloadRef: {workloadName: model, templateName: prefill}
  schedulingPolicy: {gang: {minCount: 2}}
  schedulingConstraints: {topology: [{key: rack}]}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata: {name: decode, namespace: default}
spec:
  parentCompositePodGroupName: serving
  workloadRef: {workloadName: model, templateName: decode}
  schedulingPolicy: {gang: {minCount: 2}}
  schedulingConstraints: {topology: [{key: rack}]}
