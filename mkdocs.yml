# The documentation site: `make docs`. Zensical, the successor of mkdocs-material, reads this file too.
site_name: Berth
site_description: A drop-in replacement for kube-scheduler, in Python.
docs_dir: docs
site_dir: build/site
use_directory_urls: false # pages open from a folder, too
strict: true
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
hooks: [hack/pages/hooks.py]
markdown_extensions:
  - admonition
  - tables
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences
nav:
  - Getting started:
      - README.md
      - start/quick.md
      - start/kind.md
      - start/gpus.md
  - Concepts:
      - concepts/scheduling.md
      - concepts/queues.md
      - concepts/fair-sharing.md
      - concepts/gangs.md
      - concepts/reservations.md
      - concepts/topology.md
  - Jobs:
      - jobs/enable-gangs.md
      - jobs/recipes.md
      - jobs/topology.md
      - jobs/node-failure.md
  - Operate:
      - operate/rollout.md
      - operate/install.md
      - operate/doctor.md
      - operate/namespaces.md
      - operate/share-nodes.md
      - operate/replace.md
      - operate/from-volcano.md
      - operate/with-kueue.md
      - operate/cloud.md
      - operate/production.md
      - operate/quotas.md
      - operate/maintain-nodes.md
      - operate/reload.md
      - operate/leader-access.md
      - operate/security.md
      - operate/monitor.md
      - operate/upgrade.md
      - operate/emergency.md
  - Tools:
      - tools/jobs.md
      - tools/web-page.md
      - tools/capacity.md
      - tools/make-room.md
      - tools/shadow.md
      - tools/replay.md
  - Troubleshooting:
      - troubleshooting/pending.md
      - troubleshooting/evicted.md
      - troubleshooting/below-guarantee.md
      - troubleshooting/known-problems.md
  - Plugins:
      - plugins/tutorial.md
      - plugins/points.md
      - plugins/data.md
      - plugins/testing.md
      - plugins/faults.md
      - plugins/extenders.md
  - API reference:
      - plugins/api.md
  - Reference:
      - reference/terms.md
      - reference/commands.md
      - reference/values.md
      - reference/configuration.md
      - reference/limits.md
      - reference/gang-rules.md
      - reference/plugins.md
      - reference/bundled-plugins.md
      - reference/metrics.md
      - reference/labels.md
      - reference/formats.md
      - reference/simulation.md
      - reference/versions.md
      - reference/differences.md
  - About:
      - about/comparison.md
      - about/benchmarks.md
      - about/conformance.md
      - architecture.md
      - CHANGELOG.md
