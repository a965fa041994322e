# The alerts for the job `store`. rules_test.yml shows when each of them fires.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: store
spec:
  groups:
    - name: clusterkit-service
      rules:
        # A node that is cut off or still joining reports -1, so the best view decides.
        - alert: ServiceDown
          expr: |
            max by (job) (clusterkit_survives{job="store"}) < 0
            or absent(clusterkit_survives{job="store"})
          for: 1m
          labels: {severity: page}
          annotations:
            summary: Some keys of the service {{ $labels.job }} take no safe writes.
            description: >-
              No node answers, the voters have no majority, or a shard has too few copies. Start the
              nodes that are down. `clusterkit-ctl ADDRESS status` names the cause and the remedy.

        - alert: ServiceHasTwoClusters
          expr: max by (job) (clusterkit_other_cluster{job="store"}) == 1
          for: 1m
          labels: {severity: page}
          annotations:
            summary: The seeds of the service {{ $labels.job }} lead to two clusters.
            description: >-
              Both clusters take writes, and they will not merge. Back up the younger one, stop its
              nodes, and start them again without their data.

        # A service that is down has a negative value, and the first alert.
        - alert: ServiceSurvivesNoFailure
          expr: max by (job) (clusterkit_survives{job="store"}) == 0
          for: 10m
          labels: {severity: ticket}
          annotations:
            summary: One more failure could stop a part of the service {{ $labels.job }}.
            description: Start the nodes that are down, or add a node.

        # A pod that is gone is no target any more, so only the other nodes can tell of it. The wait
        # is shorter than --replace-after, after which a larger cluster repairs itself.
        - alert: ServiceNodeGone
          expr: min by (job) (clusterkit_nodes_fail{job="store"}) > 0
          for: 3m
          labels: {severity: ticket}
          annotations:
            summary: A node of the service {{ $labels.job }} is gone.
            description: >-
              `clusterkit-ctl ADDRESS status` names it. Start it, or replace its machine. If it is not
              to return, remove it with clusterkit-ctl.

        - alert: ServiceNodeUnready
          expr: up{job="store"} == 0 or clusterkit_ready{job="store"} == 0
          for: 10m
          labels: {severity: ticket}
          annotations:
            summary: The node {{ $labels.instance }} does not answer, or is not ready.
            description: >-
              Start the node, or read its log. If it is gone for good, remove it with clusterkit-ctl.

        # The wait is shorter than --replace-after, at whose end the node's copies are replaced.
        - alert: ServiceNodeSlow
          expr: max by (job, node) (clusterkit_slow_node_seconds{job="store"}) > 0
          for: 2m
          labels: {severity: ticket}
          annotations:
            summary: Writes no longer wait for the slow node {{ $labels.node }}.
            description: Check the disk, the processor and the network of that node.

        # This is a fifth of the volume in statefulset.yaml. Adapt it to your disks.
        - alert: ServiceDiskLow
          expr: clusterkit_disk_free_bytes{job="store"} < 2 * 1024 ^ 3
          for: 10m
          labels: {severity: ticket}
          annotations:
            summary: The node {{ $labels.instance }} has less than 2 GiB of free disk space.
            description: Delete data, add a node, or enlarge the disk.

        - alert: ServicePlacementPaused
          expr: max by (job) (clusterkit_placement_paused{job="store"}) == 1
          for: 1h
          labels: {severity: ticket}
          annotations:
            summary: The service {{ $labels.job }} repairs nothing, because placement is paused.
            description: Run `clusterkit-ctl ADDRESS resume`.

        # A node begins to look for a renewed file 30 days before the end.
        - alert: ServiceCertificateExpires
          expr: min by (job) (clusterkit_certificate_left_seconds{job="store"}) < 14 * 86400
          for: 10m
          labels: {severity: ticket}
          annotations:
            summary: A certificate of the service {{ $labels.job }} has less than 14 days left.
            description: >-
              No node starts or is ready with an expired certificate. Renew cluster.pem or
              clients.pem now, by the three steps of docs/security.md.
