# The profile volcano that the chart makes of values.yaml, for berth simulate.
# It lacks DaemonSetRoom, because a simulated DaemonSet's pods arrive at once.
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
leaderElection: {resourceName: berth}  # the default is kube-scheduler's lease
groupsForOwners: true
profiles:
  - schedulerName: volcano
    plugins:
      multiPoint:
        enabled:
          - {name: CapacityScheduling}
          - {name: DevicePacking, weight: 100}
          - {name: NetworkTopology}
          - {name: VolcanoGangs}
    pluginConfig:
      - {name: CapacityScheduling, args: {queuesFrom: Volcano, interruptedGangsPreempt: true}}
      - {name: DevicePacking, args: {onlyPodsWithDevices: true, respectPreferences: true}}
      - {name: NetworkTopology, args: {levels: [example.com/rack]}}
