# Three nodes of the example store, on three machines. They need the secret store-tls, and one
# command at their first start: see docs/deploying_a_service.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [statefulset.yaml]
images:
  - {name: sharded-rocksdb, newName: sharded-rocksdb}  # Put the name in your registry here.
