# A group of three members of examples/rooms, with its arbiter on the API server. It needs
# Kubernetes 1.30 or newer, and the secret rooms-tls: see docs/deploying_a_group.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [arbiter.yaml, deployment.yaml]
images:
  - {name: rooms, newName: rooms}  # Put the name in your registry here.
