# The members find each other by this name.
apiVersion: v1
kind: Service
metadata:
  name: rooms-members
spec:
  clusterIP: None
  # A pod becomes ready by joining, for which the others must find it.
  publishNotReadyAddresses: true
  selector: {app: rooms}
  ports:
    - {name: client, port: 7000}
---
# Callers use this name, which leads to ready members only.
apiVersion: v1
kind: Service
metadata:
  name: rooms
spec:
  selector: {app: rooms}
  ports:
    - {name: chat, port: 80, targetPort: chat}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rooms
spec:
  podSelector:
    matchLabels: {app: rooms}
  policyTypes: [Ingress]
  ingress:
    # The chat port asks for no credentials.
    - ports: [{port: chat}]
      from:
        - podSelector:
            matchLabels: {rooms-caller: "true"}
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
  name: rooms
spec:
  maxUnavailable: 1
  # A pod that is not ready owns no slots, and must not block the drain of a node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: rooms}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rooms
spec:
  replicas: 3
  # A new member is there before an old one leaves, and gets that one's slots.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: rooms}
  template:
    metadata:
      labels: {app: rooms}
    spec:
      # The pause before SIGTERM takes 2 s, and the member's stop up to 27.5 s.
      terminationGracePeriodSeconds: 30
      serviceAccountName: rooms
      # Otherwise the program is process 1, for which Linux drops a SIGTERM during the start.
      shareProcessNamespace: true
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
            matchLabels: {app: rooms}
          matchLabelKeys: [pod-template-hash]
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: rooms}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: rooms
          image: rooms
          imagePullPolicy: IfNotPresent
          args:
            - $(POD_IP):7000
            - --seeds=rooms-members.$(NAMESPACE).svc.cluster.local.:7000
            # Addresses pass from one application to another. A running group keeps its name.
            - --cluster-name=rooms.$(NAMESPACE)
            # Pods have the label of their zone since Kubernetes 1.35. Without it all are in one zone.
            - --zone=zone-$(ZONE)
            # The pod's address may be of IPv4 or IPv6, and `kubectl port-forward` dials loopback.
            - --listen=*
            - --directory=/data
            - --http-port=7002
            # The network policy decides who may chat. Port 7000 still asks for a certificate.
            - --open-clients=true
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: ARBITER_CONFIG_MAP
              value: rooms-arbiter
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
            - {name: chat, containerPort: 8000}
          # /healthz stays 200 while a member waits for its group or its arbiter.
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
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: data
          emptyDir: {sizeLimit: 64Mi}
        - name: tls
          secret: {secretName: rooms-tls, defaultMode: 0440}
