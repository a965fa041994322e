# The service with a backup to begin from. A pod that has data ignores the backup.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]  # Or ../one-machine, if that is what you have applied.
patches:
  - target: {kind: StatefulSet}
    patch: |
      # For an earlier backup, write the name of its folder instead of `latest`.
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --restore=/backups/latest}
      # A pod checks all of the backup before it answers a probe.
      - {op: add, path: /spec/template/spec/containers/0/startupProbe/failureThreshold, value: 3600}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: backups, mountPath: /backups, readOnly: true}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: backups, persistentVolumeClaim: {claimName: store-backups, readOnly: true}}
