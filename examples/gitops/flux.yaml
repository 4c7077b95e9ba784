# Installs a copy of the chart from your Git repository with Flux. See docs/operate/install.md.
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: berth, namespace: kube-system}
spec:
  interval: 10m
  chart:
    spec:
      chart: charts/berth
      reconcileStrategy: Revision  # also follows changes within one version of the chart
      sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}
  values:
    image: {registry: registry.example.com}
