# The service with a backup to begin from. A pod that has data ignores the backup.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
patches:
  - target: {kind: StatefulSet}
    patch: |
      # For an earlier backup, write the name of its folder instead of `latest`.
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --restore=/backups/latest}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: backups, mountPath: /backups, readOnly: true}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: backups, persistentVolumeClaim: {claimName: store-backups, readOnly: true}}
