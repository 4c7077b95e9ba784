# The documentation site: `make docs`. Zensical, the successor of mkdocs-material, reads this file too.
site_name: Berth
site_description: A drop-in replacement for kube-scheduler, in Python.
docs_dir: docs
site_dir: build/site
use_directory_urls: false # pages open from a folder, too
strict: true
exclude_docs: "*.py"
not_in_nav: /decisions/0*.md # decisions/README.md has links to them
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
theme:
  name: material
  font: false # that of the reader's system; others would come from a foreign host
  icon: {logo: material/anchor}
  features: [navigation.tabs, navigation.indexes, navigation.top, navigation.footer, content.code.copy, search.highlight]
  palette:
    - {media: "(prefers-color-scheme)", toggle: {icon: material/brightness-auto, name: Light}}
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: custom, toggle: {icon: material/weather-sunny, name: Dark}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: custom, toggle: {icon: material/weather-night, name: As the system}}
extra:
  generator: false
extra_css: [assets/site.css]
plugins: [search]
hooks: [docs/hooks.py]
markdown_extensions:
  - admonition
  - tables
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences
nav:
  - Start:
      - README.md
      - start/quick.md
      - start/kind.md
  - How to:
      - how-to/install.md
      - how-to/migrate.md
      - how-to/replace.md
      - how-to/upgrade.md
      - how-to/check.md
      - how-to/judge-a-configuration.md
      - how-to/reload.md
      - groups.md
      - how-to/waiting-pods.md
      - how-to/make-room.md
      - how-to/web-page.md
      - how-to/monitor.md
      - how-to/ask-the-leader.md
      - how-to/capacity.md
  - Extending:
      - extending/README.md
      - extending/tutorial.md
      - Kinds of plugins:
          - extending/filter.md
          - extending/score.md
          - extending/queue.md
          - extending/preemption.md
          - extending/permit.md
          - extending/bind.md
          - extending/groups.md
      - Examples:
          - extending/licences.md
          - extending/office-hours.md
          - extending/gpu-packing.md
          - extending/data-locality.md
      - extending/arguments.md
      - extending/watches.md
      - extending/testing.md
      - extending/delivery.md
      - extending/limits.md
      - extending/api.md
      - extending/extenders.md
  - Reference:
      - reference/configuration.md
      - reference/flags.md
      - reference/explain.md
      - reference/simulate.md
      - reference/chart.md
      - reference/sources.md
      - Plugins:
          - plugins/README.md
          - plugins/SchedulingGates.md
          - plugins/PrioritySort.md
          - plugins/NodeName.md
          - plugins/NodeUnschedulable.md
          - plugins/TaintToleration.md
          - plugins/NodeAffinity.md
          - plugins/NodePorts.md
          - plugins/NodeResourcesFit.md
          - plugins/VolumeRestrictions.md
          - plugins/NodeVolumeLimits.md
          - plugins/VolumeBinding.md
          - plugins/VolumeZone.md
          - plugins/PodTopologySpread.md
          - plugins/InterPodAffinity.md
          - plugins/DynamicResources.md
          - plugins/DefaultPreemption.md
          - plugins/NodeResourcesBalancedAllocation.md
          - plugins/Coscheduling.md
          - plugins/GangScheduling.md
          - plugins/TopologyPlacementGenerator.md
          - plugins/PodGroupPodsCount.md
          - plugins/ImageLocality.md
          - plugins/DefaultBinder.md
          - plugins/NodeDeclaredFeatures.md
      - Bundled plugins:
          - plugins/bundled/README.md
          - plugins/bundled/NodeResourcesAllocatable.md
          - plugins/bundled/TargetLoadPacking.md
          - plugins/bundled/LoadVariationRiskBalancing.md
          - plugins/bundled/LowRiskOverCommitment.md
          - plugins/bundled/PreemptionToleration.md
          - plugins/bundled/PodState.md
          - plugins/bundled/QOSSort.md
          - plugins/bundled/load.md
      - reference/metrics.md
      - reference/log.md
      - reference/recordings.md
      - reference/versions.md
      - reference/security.md
      - glossary.md
  - Explanation:
      - explanation/scheduling.md
      - explanation/group-queue.md
      - explanation/group-search.md
      - explanation/group-topology.md
      - explanation/group-binding.md
      - explanation/group-preemption.md
      - explanation/group-results.md
      - explanation/repairs.md
      - explanation/reliability.md
      - explanation/conformance.md
  - Contributing:
      - architecture.md
      - release.md
      - decisions/README.md
