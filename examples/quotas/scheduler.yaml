apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: {kubeconfig: .berth/kubeconfig}  # that of berth sandbox
leaderElection: {leaderElect: false}
profiles:
  - plugins:
      multiPoint:
        enabled: [{name: CapacityScheduling}, {name: DevicePacking, weight: 100}]
    pluginConfig:
      - {name: DevicePacking, args: {onlyPodsWithDevices: true, respectPreferences: true}}
