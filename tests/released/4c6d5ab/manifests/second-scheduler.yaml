apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: berth
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: berth
      app.kubernetes.io/instance: berth
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: berth
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: berth
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
data:
  config.yaml: |
    apiVersion: kubescheduler.config.k8s.io/v1
    kind: KubeSchedulerConfiguration
    leaderElection:
      leaderElect: true
      resourceName: berth
      resourceNamespace: kube-system
    profiles:
    - schedulerName: berth
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.1.0
  name: kube-system:berth:holds
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kube-system:berth
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
rules:
  # The state of the cluster. If the answer to a binding is lost, the pod is read by its name.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  # Pod affinity, topology spread, volumes, devices and preemption.
  - apiGroups: [""]
    resources: [namespaces, services, replicationcontrollers, persistentvolumes, persistentvolumeclaims]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [replicasets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csinodes, csidrivers, csistoragecapacities, volumeattachments]
    verbs: [list, watch]
  - apiGroups: [resource.k8s.io]
    resources: [resourceclaims, resourceslices, deviceclasses, devicetaintrules]
    verbs: [list, watch]
  # Binding pods, and telling users why a pod waits.
  - apiGroups: [""]
    resources: [pods/binding]
    verbs: [create]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Evicting less important pods.
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  # Binding claims to volumes, and choosing the node for new volumes.
  - apiGroups: [""]
    resources: [persistentvolumes, persistentvolumeclaims]
    verbs: [patch]
  # Allocating devices to claims, also for extended resources that devices provide.
  - apiGroups: [resource.k8s.io]
    resources: [resourceclaims, resourceclaims/status, resourceclaims/binding]
    verbs: [patch]
  - apiGroups: [resource.k8s.io]
    resources: [resourceclaims]
    verbs: [create, delete]
  # Checking who may read /metrics.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.1.0
  name: kube-system:berth:holds
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kube-system:berth:holds
subjects:
  - kind: ServiceAccount
    name: berth
    namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kube-system:berth
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kube-system:berth
subjects:
  - kind: ServiceAccount
    name: berth
    namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: berth-leader-election
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
rules:
  # Leader election. The right to create cannot be limited to one name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [berth]
    verbs: [get, update]
  # Events about a new leader, and about reloads of the configuration.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: berth-leader-election
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: berth-leader-election
subjects:
  - kind: ServiceAccount
    name: berth
    namespace: kube-system
---
# The authorities whose client certificates may read /metrics. The role exists in every cluster, only in kube-system.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kube-system:berth:authentication-reader
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
  - kind: ServiceAccount
    name: berth
    namespace: kube-system
---
apiVersion: v1
kind: Service
metadata:
  name: berth
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
spec:
  # Metrics differ from replica to replica, so there is no address that stands for all of them.
  clusterIP: None
  ports:
    - name: https
      port: 10259
      targetPort: https
  selector:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: berth
  namespace: kube-system
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/version: "0.1.0"
spec:
  replicas: 2
  strategy:
    rollingUpdate:
      # In replacement mode there may be no node for one more, and no other scheduler to place it.
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: berth
      app.kubernetes.io/instance: berth
  template:
    metadata:
      labels:
        app.kubernetes.io/name: berth
        app.kubernetes.io/instance: berth
      annotations:
        # Only of the fields that need a restart. Berth reloads the others.
        checksum/config: 17c798cde65993c64c41bda1f55b92b577a8d9f79470968f9e6cdf8cd875bc28
    spec:
      serviceAccountName: berth
      priorityClassName: system-cluster-critical
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      tolerations:
        - effect: NoSchedule
          key: node-role.kubernetes.io/control-plane
          operator: Exists
        - effect: NoSchedule
          key: status-taint.cluster-autoscaler.kubernetes.io/berth-hold
          operator: Exists
      containers:
        - name: berth
          image: "berth:0.1.0"
          imagePullPolicy: IfNotPresent
          args:
            - --config=/etc/berth/config.yaml
          ports:
            - name: https
              containerPort: 10259
          livenessProbe:
            httpGet:
              path: /livez
              port: https
              scheme: HTTPS
            failureThreshold: 8
            periodSeconds: 10
            timeoutSeconds: 15
          readinessProbe:
            httpGet:
              path: /readyz
              port: https
              scheme: HTTPS
            periodSeconds: 30
            timeoutSeconds: 15
          startupProbe:
            httpGet:
              path: /livez
              port: https
              scheme: HTTPS
            failureThreshold: 24
            initialDelaySeconds: 3
            periodSeconds: 5
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: config
              mountPath: /etc/berth
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: berth
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: berth
                    app.kubernetes.io/instance: berth
---
# RBAC cannot limit a patch to one field. This policy does: the account may change the taint of holds, and nothing else.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.1.0
  name: kube-system.berth.holds
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes]
  matchConditions:
    - name: from-berth
      expression: request.userInfo.username == "system:serviceaccount:kube-system:berth"
  variables:
    - name: key
      expression: '"status-taint.cluster-autoscaler.kubernetes.io/berth-hold"'
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
  validations:
    - message: Berth may change only the taint of its holds
      reason: Forbidden
      expression: >-
        [[variables.new, variables.old], [variables.old, variables.new]].all(pair,
        pair[0].metadata.all(k, k == "managedFields" || (k in pair[1].metadata && pair[0].metadata[k] == pair[1].metadata[k])) &&
        pair[0].spec.all(k, k == "taints" || (k in pair[1].spec && pair[0].spec[k] == pair[1].spec[k]))) &&
        variables.new.spec.?taints.orValue([]).filter(t, t.key != variables.key) ==
        variables.old.spec.?taints.orValue([]).filter(t, t.key != variables.key)
    - message: a hold must have the effect NoSchedule
      reason: Forbidden
      expression: variables.new.spec.?taints.orValue([]).all(t, t.key != variables.key || t.effect == "NoSchedule")
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/instance: berth
    app.kubernetes.io/name: berth
    app.kubernetes.io/version: 0.1.0
  name: kube-system.berth.holds
spec:
  policyName: kube-system.berth.holds
  validationActions: [Deny]
