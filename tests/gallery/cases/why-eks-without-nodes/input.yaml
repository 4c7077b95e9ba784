apiVersion: v1
kind: Pod
metadata:
  name: dns
  labels: {eks.amazonaws.com/component: coredns}
spec:
  containers:
  - {name: main, image: 'app:1'}
