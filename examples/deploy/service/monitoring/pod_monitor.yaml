# The alerts and the dashboard know the service by its job, which is the pods' label `app`.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: store
spec:
  selector:
    matchLabels: {app: store}
  jobLabel: app
  podMetricsEndpoints:
    - {port: http, interval: 15s}
