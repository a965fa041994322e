# For the Prometheus Operator, and for a Grafana that loads labelled ConfigMaps. Apply this beside
# the group's base. If your Prometheus selects objects by a label, add that label here.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [pod_monitor.yaml, rules.yaml]
configMapGenerator:
  - name: rooms-dashboard
    files: [rooms.json=dashboard.json]
    options:
      disableNameSuffixHash: true
      labels: {grafana_dashboard: "1"}
