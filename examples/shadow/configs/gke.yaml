# For `berth shadow --config` on GKE, with the autoscaling profile optimize-utilization.
# Google does not publish that profile, so its weights may differ from these.
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
  - schedulerName: default-scheduler
  - schedulerName: gke.io/optimize-utilization-scheduler
    pluginConfig:
      - name: NodeResourcesFit
        args: {scoringStrategy: {type: MostAllocated}}
