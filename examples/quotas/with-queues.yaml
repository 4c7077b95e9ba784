# A scheduler that reads Volcano's Queues, for `berth simulate --config`.
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
  - plugins:
      multiPoint:
        enabled: [{name: CapacityScheduling}, {name: VolcanoGangs}, {name: DevicePacking, weight: 100}]
    pluginConfig:
      - {name: CapacityScheduling, args: {queuesFrom: Volcano}}
      - {name: DevicePacking, args: {onlyPodsWithDevices: true, respectPreferences: true}}
