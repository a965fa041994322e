# Choose a storage class that outlasts the service's machines. A restore mounts this in all pods.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: store-backups
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 100Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: store-backup
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: sharded-rocksdb
              imagePullPolicy: IfNotPresent
              # A backup gets its name only when it is complete, and the seven newest ones stay.
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  find . -maxdepth 1 -name 'unfinished-*' -mtime +1 -exec rm -r {} +
                  clusterkit-ctl store:7000 backup "unfinished-$HOSTNAME"
                  name=$(date -u +%Y-%m-%dT%H%M%SZ)
                  mv -T "unfinished-$HOSTNAME" "$name"
                  ln -sfn "$name" latest
                  for old in $(ls -d 2*Z | head -n -7); do rm -r "$old"; done
                  ls -l
              env:
                - name: CLUSTER_PEM
                  value: /tls/cluster.pem
              resources:
                requests: {cpu: 100m, memory: 256Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tls, mountPath: /tls, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: store-backups}
            - name: tls
              secret: {secretName: store-tls, defaultMode: 0440}
