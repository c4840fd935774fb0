# Gives each member a stable DNS name, such as logstore-0.logstore.
apiVersion: v1
kind: Service
metadata:
  name: logstore
  labels:
    app.kubernetes.io/name: logstore
spec:
  clusterIP: None
  # Members become ready only after electing a leader, so they must resolve each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: logstore
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2382 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: logstore
  labels:
    app.kubernetes.io/name: logstore
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: logstore
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: logstore
  labels:
    app.kubernetes.io/name: logstore
spec:
  serviceName: logstore
  # To change this, also run `logctl member add` and update ETCD_INITIAL_CLUSTER and the certificate.
  replicas: 3
  # With OrderedReady, the first member would wait forever for a quorum. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: logstore
  template:
    metadata:
      labels:
        app.kubernetes.io/name: logstore
    spec:
      nodeSelector:
        kubernetes.io/os: linux
      # Preferred instead of required, so that the store also runs on one or two nodes.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: logstore
            - weight: 50
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: logstore
      automountServiceAccountToken: false
      # A Service named etcd would inject ETCD_* variables, which the store reads as flags.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsUser: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: logstore
          image: logagent
          command: [logstore]
          args:
            - --name=$(POD_NAME)
            # A subdirectory, because the volume's top directory is owned by root and may contain lost+found.
            - --data-dir=/var/lib/logstore/data
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD_NAME).logstore:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(POD_NAME).logstore:2380
            # The kubelet has no client certificate for its probes.
            - --listen-metrics-urls=http://0.0.0.0:2382
            - --auto-compaction-mode=periodic
            - --auto-compaction-retention=1h
            - --client-cert-auth
            - --trusted-ca-file=/etc/logagent/tls/ca.crt
            - --cert-file=/etc/logagent/tls/tls.crt
            - --key-file=/etc/logagent/tls/tls.key
            - --peer-client-cert-auth
            - --peer-trusted-ca-file=/etc/logagent/tls/ca.crt
            - --peer-cert-file=/etc/logagent/tls/tls.crt
            - --peer-key-file=/etc/logagent/tls/tls.key
            # Identify peers by common name, not by address: DNS records lag behind new pods.
            - --peer-cert-allowed-cn=logstore-member
            - --peer-skip-client-san-verification
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # These two variables apply only to a member with an empty volume.
            - name: ETCD_INITIAL_CLUSTER
              value: logstore-0=https://logstore-0.logstore:2380,logstore-1=https://logstore-1.logstore:2380,logstore-2=https://logstore-2.logstore:2380
            # Defaults to "new". Create this ConfigMap to replace a member that has lost its volume.
            - name: ETCD_INITIAL_CLUSTER_STATE
              valueFrom:
                configMapKeyRef: { name: logstore-join, key: state, optional: true }
            # Protects the console if you enable it and disable --client-cert-auth.
            - { name: ETCD_CONSOLE_REQUIRE_SECRET, value: "true" }
            # For `kubectl exec logstore-0 -- logctl …`.
            - name: ETCDCTL_ENDPOINTS
              value: https://logstore-0.logstore:2379,https://logstore-1.logstore:2379,https://logstore-2.logstore:2379
            - { name: ETCDCTL_CACERT, value: /etc/logagent/tls/ca.crt }
            - { name: ETCDCTL_CERT, value: /etc/logagent/tls/tls.crt }
            - { name: ETCDCTL_KEY, value: /etc/logagent/tls/tls.key }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2382 }
          # /livez needs no leader. Restarting members that have no quorum could keep them from ever forming one.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          # A full store stays ready, so that a rolling update can raise its quota.
          readinessProbe:
            httpGet: { path: "/readyz?exclude=NOSPACE", port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/logstore }
            # No subPath, so that updates to the Secret reach the pod.
            - { name: tls, mountPath: /etc/logagent/tls, readOnly: true }
            # For `logctl snapshot`.
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tls
          # Mode 0440: readable by root and fsGroup.
          secret: { secretName: logstore-tls, defaultMode: 288 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        # Space for the 2 GiB quota, a second copy during defrag or a snapshot, and the WAL.
        resources:
          requests: { storage: 8Gi }
