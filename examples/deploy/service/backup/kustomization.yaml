# A backup of the service each night. Apply this beside the service's base.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [cronjob.yaml]
images:
  - {name: sharded-rocksdb, newName: sharded-rocksdb}  # Put the name in your registry here.
