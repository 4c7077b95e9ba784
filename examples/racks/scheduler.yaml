# What the chart writes for podGroups.volcano and topology.levels.
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
  - plugins:
      multiPoint:
        enabled: [{name: VolcanoGangs}, {name: NetworkTopology}]
    pluginConfig:
      - name: NetworkTopology
        args:
          levels: [example.com/block, example.com/rack]
