# The alerts for the job `rooms`. rules_test.yml shows when each of them fires.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: rooms
spec:
  groups:
    - name: clusterkit-group
      rules:
        # A member that is cut off counts all slots as unowned, so the best view decides.
        - alert: GroupSlotsUnowned
          expr: |
            min by (job) (clusterkit_group_slots_unowned{job="rooms"}) > 0
            or absent(clusterkit_group_slots_unowned{job="rooms"})
          for: 1m
          labels: {severity: page}
          annotations:
            summary: Keys of the group {{ $labels.job }} have no owner.
            description: >-
              No member answers, the members reach neither their arbiter nor a majority of their
              voters, or all of them yield. Start the members that are down, and repair the arbiter
              or the network. `clusterkit-ctl ADDRESS status` names the cause, and says if a group
              without an arbiter needs `recover`.

        - alert: GroupArbiterUnusable
          expr: clusterkit_arbiter_trouble{job="rooms"} == 1
          for: 1m
          labels: {severity: page}
          annotations:
            summary: The member {{ $labels.instance }} cannot use its arbiter.
            description: >-
              The arbiter's store is down, refuses this member, or holds a value of another group. If
              this lasts for the arbiter's term at all members, no slot has an owner. The member's log
              has the error and its remedy.

        # A group that is down has a negative value, and the first alert.
        - alert: GroupSurvivesNoFailure
          expr: max by (job) (clusterkit_survives{job="rooms"}) == 0
          for: 10m
          labels: {severity: ticket}
          annotations:
            summary: One more failure would stop the group {{ $labels.job }}.
            description: >-
              Too few members run. Start those that are down, or add members. A group needs two
              members with an arbiter, and three without one.

        # The first cause that applies to a member is the one that is named. All members report
        # differing partitions, so that cause has one alert for the group.
        - alert: GroupMemberIdle
          expr: |
            label_replace(up{job="rooms"} == 0, "cause", "down", "", "")
            or ignoring (cause)
            label_replace(clusterkit_ready{job="rooms"} == 0, "cause", "unready", "", "")
            or ignoring (cause)
            label_replace(clusterkit_group_yields{job="rooms"} == 1, "cause", "yields", "", "")
            or ignoring (cause)
            label_replace(max by (job) (clusterkit_group_partitions_differ{job="rooms"}) == 1,
                          "cause", "partitions", "", "")
          for: 10m
          labels: {severity: ticket}
          annotations:
            summary: The member {{ or $labels.instance "with other partitions" }} may be idle.
            description: >-
              {{ if eq $labels.cause "down" -}}
              Its HTTP port does not answer. Start it, or let Prometheus reach that port.
              {{- else if eq $labels.cause "unready" -}}
              It is not ready, because it does not reach its group or a handler hangs. Read its log,
              and check its seeds, its certificate and the network.
              {{- else if eq $labels.cause "yields" -}}
              Its program has given up its slots. Repair what made the program yield, or restart it.
              {{- else -}}
              The members differ in their number of partitions, which clusterkit_group_partitions
              shows. Give all the same --partitions.
              {{- end }}

        # A member begins to look for a renewed file 30 days before the end.
        - alert: GroupCertificateExpires
          expr: min by (job) (clusterkit_certificate_left_seconds{job="rooms"}) < 14 * 86400
          for: 10m
          labels: {severity: ticket}
          annotations:
            summary: A certificate of the group {{ $labels.job }} has less than 14 days left.
            description: >-
              No member starts or is ready with an expired certificate. Renew cluster.pem or
              clients.pem now, by the three steps of docs/security.md.
