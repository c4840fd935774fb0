# On a full node the agent takes the place of an ordinary pod. Without it, that node's lines would be lost.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: logagent
value: 1000000
description: The log agent runs on each node, before ordinary pods.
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
    # No surge: one agent owns the node's data folder, and a second one would be refused.
    rollingUpdate: { maxSurge: 0, maxUnavailable: 10% }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: logagent
    spec:
      priorityClassName: logagent
      nodeSelector:
        kubernetes.io/os: linux
      # A node with a taint has pods that log, too.
      tolerations:
        - operator: Exists
      # The agent asks the API server nothing.
      automountServiceAccountToken: false
      # A Service named logagent-… would set variables that begin with LOGAGENT_, as the agent's options do.
      enableServiceLinks: false
      # More than shutdown.drainMs, in which the agent waits for the brokers' last acknowledgements.
      terminationGracePeriodSeconds: 30
      securityContext:
        # No user of the node has this number. The image's 999 often belongs to one.
        runAsUser: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        # containerd's logs are root:root 0640. A capability would not help: Kubernetes gives none to a user who is not root.
        supplementalGroups: [0]
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # The kubelet makes a hostPath folder for root, and fsGroup does not apply to it.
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
            # Not a flag, so that `kubectl exec … logagent doctor` reads this file too, and not the image's.
            - { name: LOGAGENT_CONFIG, value: /etc/logagent/config/agent.yaml }
            - name: LOGAGENT_IP
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            # Without it, the host of each record would be the name of this pod.
            - name: LOGAGENT_MACHINE_NAME
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
          ports:
            - { name: http, containerPort: 2381 }
          # /healthz asks for neither store nor brokers, because a restart repairs neither.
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
          # Near its memory limit the agent reads less. A limit of CPU would make it fall behind the rotation.
          resources:
            requests: { cpu: 50m, memory: 160Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/logagent/config, readOnly: true }
            # Without subPath, so that a renewed Secret arrives.
            - { name: tls, mountPath: /etc/logagent/tls, readOnly: true }
            - { name: data, mountPath: /var/lib/logagent }
            # At the node's own paths, because the links in the second folder lead into the first.
            - { name: pods, mountPath: /var/log/pods, readOnly: true }
            - { name: containers, mountPath: /var/log/containers, readOnly: true }
      volumes:
        - name: config
          configMap: { name: logagent }
        - name: tls
          # 0440: root and its group read it.
          secret: { secretName: logagent-tls, defaultMode: 288 }
        # Not /var/lib/logagent: that belongs to the package's agent, which may run on the node too.
        - name: data
          hostPath: { path: /var/lib/logagent-kubernetes, type: DirectoryOrCreate }
        - name: pods
          hostPath: { path: /var/log/pods, type: Directory }
        - name: containers
          hostPath: { path: /var/log/containers, type: DirectoryOrCreate }
