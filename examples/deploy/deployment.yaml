# A group of three members of examples/quota, from the target `quota` of the Dockerfile. It needs
# Kubernetes 1.30 or newer. docs/deploying_a_group.md explains this file.
#
#   kubectl create secret generic quota-tls --from-file=cluster.pem --from-file=clients.pem
#   kubectl create secret generic quota-database --from-literal=url=postgresql://user:secret@host/db
#   kubectl apply -f deployment.yaml
#   kubectl exec deploy/quota -- clusterkit-ctl 7000 status

# The members find each other by this name.
apiVersion: v1
kind: Service
metadata:
  name: quota-members
spec:
  clusterIP: None
  # A pod becomes ready by joining, for which the others must find it.
  publishNotReadyAddresses: true
  selector: {app: quota}
  ports:
    - {name: client, port: 7000}
---
# Callers use this name, which leads to ready members only.
apiVersion: v1
kind: Service
metadata:
  name: quota
spec:
  selector: {app: quota}
  ports:
    - {name: api, port: 80, targetPort: api}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quota
spec:
  podSelector:
    matchLabels: {app: quota}
  policyTypes: [Ingress]
  ingress:
    # The API asks for no credentials.
    - ports: [{port: api}]
      from:
        - podSelector:
            matchLabels: {quota-caller: "true"}
    # The HTTP port shows the state of the group to whoever reaches it.
    - ports: [{port: http}]
      from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
    # These ask for a certificate. A filter that learns late of a new pod might reject its
    # connections, which a member takes for a crash of its peer.
    - ports: [{port: bus}, {port: client}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quota
spec:
  maxUnavailable: 1
  # No pod is ready while the database is down, and that must not block the drain of a node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: quota}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quota
spec:
  replicas: 3
  # A new member is there before an old one leaves, and gets that one's slots.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: quota}
  template:
    metadata:
      labels: {app: quota}
    spec:
      # The pause before SIGTERM takes 2 s, and the member's stop up to 27.5 s.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      # These are wishes, so that a rollout also finds room where each node has a member already.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: quota}
          matchLabelKeys: [pod-template-hash]
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: quota}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: quota
          image: quota-service
          imagePullPolicy: IfNotPresent
          args:
            - $(POD_IP):7000
            - --seeds=quota-members.$(NAMESPACE).svc.cluster.local:7000
            # Addresses pass from one application to another. A running group keeps its name.
            - --cluster-name=quota.$(NAMESPACE)
            # Pods have the label of their zone since Kubernetes 1.35. Without it all are in one zone.
            - --zone=zone-$(ZONE)
            # The pod's address may be of IPv4 or IPv6, and `kubectl port-forward` dials loopback.
            - --listen=*
            - --directory=/state
            - --http-port=7002
            - --api-port=8000
            # The network policy decides who may call the API. Port 7000 still asks for a certificate.
            - --open-clients=true
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: DATABASE_URL
              valueFrom: {secretKeyRef: {name: quota-database, key: url}}
            - name: CLUSTER_PEM
              value: /tls/cluster.pem
            - name: CLIENT_PEM
              value: /tls/clients.pem
          # No limit for the processor: a member that is throttled looks hung.
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 256Mi}
          ports:
            - {name: client, containerPort: 7000}
            - {name: bus, containerPort: 17000}
            - {name: http, containerPort: 7002}
            - {name: api, containerPort: 8000}
          # /healthz stays 200 while a member waits for its group or its database.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 3
          # In a rollout, the group waits 5 s for the next member to leave. This period and the
          # pause below must fit into that time, or slots move twice.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 3
          # The member serves on until the proxies have stopped sending callers to it.
          lifecycle:
            preStop:
              sleep: {seconds: 2}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: state
          emptyDir: {sizeLimit: 64Mi}
        - name: tls
          secret: {secretName: quota-tls, defaultMode: 0440}
