# The members keep the group's value here. Give it no data, and let no tool reset or prune its data.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rooms-arbiter
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rooms
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rooms
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [rooms-arbiter]
    verbs: [get, patch]
  # The list tells which members have ended for good.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rooms
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: rooms}
subjects:
  - {kind: ServiceAccount, name: rooms}
