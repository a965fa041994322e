apiVersion: v1
kind: Service
metadata:
  name: store
spec:
  clusterIP: None
  # No pod is ready before the bootstrap, for which they must find each other.
  publishNotReadyAddresses: true
  selector: {app: store}
  ports:
    - {name: client, port: 7000}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: store
spec:
  podSelector:
    matchLabels: {app: store}
  policyTypes: [Ingress]
  ingress:
    # The HTTP port shows the state of the cluster, but no data, to whoever reaches it.
    - ports: [{port: http}]
      from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
    # These ask for a certificate. A filter that learns late of a new pod might reject its
    # connections, which a node takes for a crash of its peer.
    - ports: [{port: bus}, {port: copies}, {port: client}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: store
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: store}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: store
spec:
  serviceName: store
  replicas: 3
  podManagementPolicy: Parallel
  # A rolling update would stop a healthy pod while another is down. ../roll_out.sh never does.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: store}
  template:
    metadata:
      labels: {app: store}
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      # Otherwise the program is process 1, for which Linux drops a SIGTERM during the start.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: store}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: store}
      containers:
        - name: store
          image: sharded-rocksdb
          imagePullPolicy: IfNotPresent
          args:
            - $(POD_IP):7000
            - --seeds=store.$(NAMESPACE).svc.cluster.local:7000
            # Addresses pass from one application to another. Give clients this name too.
            # Nodes with different names refuse each other, so a running cluster keeps its name.
            - --cluster-name=store.$(NAMESPACE)
            # Pods have the label of their zone since Kubernetes 1.35. Without it all are in one zone.
            - --zone=zone-$(ZONE)
            # The pod's address may be of IPv4 or IPv6, and `kubectl port-forward` dials loopback.
            - --listen=*
            - --directory=/data
            - --copies-port=7001
            - --http-port=7002
            - --node-timeout=2s
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: CLUSTER_PEM
              value: /tls/cluster.pem
            - name: CLIENT_PEM
              value: /tls/clients.pem
          # No limit for the processor: a node that is throttled looks hung.
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          ports:
            - {name: client, containerPort: 7000}
            - {name: bus, containerPort: 17000}
            - {name: copies, containerPort: 7001}
            - {name: http, containerPort: 7002}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: store-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
