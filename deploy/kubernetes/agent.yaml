# Lets the agent preempt ordinary pods on a full node, whose logs would otherwise be lost.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: logagent
value: 1000000
description: Schedules the log agent on every node ahead of ordinary pods.
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: logagent
  labels:
    app.kubernetes.io/name: logagent
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: logagent
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
    # No surge: the running agent locks the node's data directory, so a second one could not start.
    rollingUpdate: { maxSurge: 0, maxUnavailable: 10% }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: logagent
    spec:
      priorityClassName: logagent
      nodeSelector:
        kubernetes.io/os: linux
      # Collect logs on tainted nodes too.
      tolerations:
        - operator: Exists
      # EKS Fargate and virtual kubelets run no DaemonSets. Pods for those nodes would stay Pending, and stall upgrades.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - { key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate] }
                  - { key: type, operator: NotIn, values: [virtual-kubelet] }
      # The agent uses the Kubernetes API only with the component node-labels.
      automountServiceAccountToken: false
      # A Service named logagent-… would inject LOGAGENT_* variables, which the agent reads as options.
      enableServiceLinks: false
      # Must exceed shutdown.drainMs, the time that the agent waits for outstanding acknowledgments.
      terminationGracePeriodSeconds: 30
      securityContext:
        # A UID that is unlikely to exist on the node. The image's UID 999 often does.
        runAsUser: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        # containerd's logs are root:root 0640. Capabilities would not help: they have no effect for non-root users here.
        supplementalGroups: [0]
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # The kubelet creates hostPath directories owned by root, and fsGroup does not apply to them.
        - name: own-data
          image: logagent
          command: [chown, -R, "65532:65532", /var/lib/logagent]
          securityContext:
            runAsUser: 0
            runAsNonRoot: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [CHOWN, DAC_OVERRIDE] }
          resources:
            requests: { cpu: 10m, memory: 16Mi }
            limits: { memory: 64Mi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/logagent }
      containers:
        - name: logagent
          image: logagent
          command: [logagent, run]
          env:
            # A variable instead of a flag, so that `kubectl exec … logagent doctor` uses this config too.
            - { name: LOGAGENT_CONFIG, value: /etc/logagent/config/agent.yaml }
            - name: LOGAGENT_IP
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            # Otherwise, records would have the pod name as their host.
            - name: LOGAGENT_MACHINE_NAME
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
          ports:
            - { name: http, containerPort: 2381 }
          # /healthz does not check the store or the brokers, because restarting the agent would not fix them.
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            timeoutSeconds: 5
          # The agent throttles reading near its memory limit. A CPU limit could make it fall behind log rotation.
          resources:
            requests: { cpu: 50m, memory: 160Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/logagent/config, readOnly: true }
            # No subPath, so that updates to the Secret reach the pod.
            - { name: tls, mountPath: /etc/logagent/tls, readOnly: true }
            - { name: data, mountPath: /var/lib/logagent }
            # Mounted at the same paths as on the node, because /var/log/containers has symlinks into /var/log/pods.
            - { name: pods, mountPath: /var/log/pods, readOnly: true }
            - { name: containers, mountPath: /var/log/containers, readOnly: true }
      volumes:
        - name: config
          configMap: { name: logagent }
        - name: tls
          # Mode 0440: readable by root and its group.
          secret: { secretName: logagent-tls, defaultMode: 288 }
        # Not /var/lib/logagent, which an agent installed from a package may use on the same node.
        - name: data
          hostPath: { path: /var/lib/logagent-kubernetes, type: DirectoryOrCreate }
        - name: pods
          hostPath: { path: /var/log/pods, type: Directory }
        - name: containers
          hostPath: { path: /var/log/containers, type: DirectoryOrCreate }
