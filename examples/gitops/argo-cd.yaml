# Installs a copy of the chart from your Git repository with Argo CD. See docs/operate/install.md.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: berth, namespace: argocd}
spec:
  project: default
  destination: {server: "https://kubernetes.default.svc", namespace: kube-system}
  source:
    repoURL: https://git.example.com/platform.git
    path: charts/berth
    helm:
      valuesObject:
        image: {registry: registry.example.com}
