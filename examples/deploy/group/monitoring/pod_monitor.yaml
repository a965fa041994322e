# The alerts and the dashboard know the group by its job, which is the pods' label `app`.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: rooms
spec:
  selector:
    matchLabels: {app: rooms}
  jobLabel: app
  podMetricsEndpoints:
    - {port: http, interval: 15s}
