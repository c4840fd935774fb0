{{- $logins := include "logagent.logins" . }}
{{- $hasLogins := ne $logins "none" }}
{{- if or .Values.collectConfig.enabled $hasLogins }}
{{- $name := include "logagent.controllerName" . }}
{{- $labels := include "logagent.labels" (list . "logagent-controller") }}
{{- $selector := include "logagent.selector" (list . "logagent-controller") }}
{{- $controller := .Values.controller }}
{{- $secret := include "logagent.controllerSecret" . }}
{{- $listenHost := include "logagent.listenHost" . }}
{{- $entries := toPrettyJson .Values.collectConfig.entries }}
{{- $managesAuth := and $hasLogins (not .Values.externalEtcd.endpoints) }}
{{- $needsAgentName := or $managesAuth (eq $logins "shared") }}
{{- $readsAgentName := and $needsAgentName .Values.agent.tls.existingSecret }}
{{- if .Values.collectConfig.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "logagent.name" . }}-collect-config
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
data:
  entries.json: |
    {{- $entries | nindent 4 }}
{{- end }}
{{- if $hasLogins }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- $selector | nindent 4 }}
  ports:
    - { name: login, port: 2383 }
{{- end }}
---
# Writes the collect config, and gives each agent its login. It is not a hook, because Argo CD, Flux and `helm --wait` run
# post-install hooks only once every agent is ready.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1
  # Stops the old pod first. Recreate would also wait until it is gone, which never happens on an offline node.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- include "logagent.podLabels" (list . "logagent-controller" $controller) | nindent 8 }}
      annotations:
        # The controller reads the entries only at startup.
        checksum/collect-config: {{ sha256sum $entries | quote }}
        {{- with $controller.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "logagent.controllerPodSpec" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ eq $logins "node" }}
      securityContext: {{ toJson $controller.podSecurityContext }}
      containers:
        # The default excludePaths match this name. Otherwise, replacing the pod during an upgrade could cause a loss record.
        - name: logagent
          {{- include "logagent.image" . | nindent 10 }}
          {{- if $readsAgentName }}
          # An existing certificate can have any common name, or none.
          command:
            - sh
            - -ec
            - |
              name=`node -p 'new crypto.X509Certificate(fs.readFileSync("/etc/logagent/agent/tls.crt")).toLegacyObject().subject?.CN ?? "logagent-kubernetes"'`
              exec logctl kubernetes controller --agent-cn="$name" "$@"
            - sh
          {{- else }}
          command: [logctl, kubernetes, controller{{ if $needsAgentName }}, --agent-cn=logagent-kubernetes{{ end }}]
          {{- end }}
          args:
            - --health-listen={{ $listenHost }}:2384
            {{- if .Values.collectConfig.enabled }}
            - --collect-config=/etc/logagent/collect/entries.json
            {{- end }}
            {{- if $managesAuth }}
            - --manage-auth
            - --admin-cn=logagent-operator
            - --admin-cn=logstore-member
            {{- end }}
            {{- if $hasLogins }}
            - --logins={{ $logins }}
            - --listen={{ $listenHost }}:2383
            - --listen-cert=/etc/logagent/tls/tls.crt
            - --listen-key=/etc/logagent/tls/tls.key
            {{- end }}
            {{- if eq $logins "node" }}
            - --service-account={{ .Release.Namespace }}:{{ include "logagent.serviceAccount" . }}
            # Kubernetes removes a deleted Node's pods after about a minute. The agent needs its login to record that stop.
            - --deleted-node-grace=2m
            {{- else if eq $logins "shared" }}
            - --client-ca=/etc/logagent/tls/ca.crt
            {{- end }}
            {{- with $controller.args }}{{ toYaml . | nindent 12 }}{{ end }}
          env: {{- include "logagent.controllerEnv" (list . "/etc/logagent/tls" false) | nindent 12 }}
          ports:
            {{- if $hasLogins }}
            - { name: login, containerPort: 2383 }
            {{- end }}
            - { name: health, containerPort: 2384 }
          startupProbe:
            httpGet: { path: /livez, port: health }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: health }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: health }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson $controller.resources }}
          securityContext: {{ toJson $controller.securityContext }}
          volumeMounts:
            {{- if .Values.collectConfig.enabled }}
            - { name: collect, mountPath: /etc/logagent/collect, readOnly: true }
            {{- end }}
            {{- if $secret }}
            - { name: tls, mountPath: /etc/logagent/tls, readOnly: true }
            {{- end }}
            {{- if $readsAgentName }}
            - { name: agent, mountPath: /etc/logagent/agent, readOnly: true }
            {{- end }}
      volumes:
        {{- if .Values.collectConfig.enabled }}
        - name: collect
          configMap: { name: {{ include "logagent.name" . }}-collect-config }
        {{- end }}
        {{- if $secret }}
        - name: tls
          secret: { secretName: {{ quote $secret }}, defaultMode: 288 }
        {{- end }}
        {{- if $readsAgentName }}
        - name: agent
          secret: { secretName: {{ quote .Values.agent.tls.existingSecret }}, items: [{ key: tls.crt, path: tls.crt }] }
        {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
automountServiceAccountToken: false
{{- if eq $logins "node" }}
{{- $clusterName := printf "%s.controller" (include "logagent.clusterName" .) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}
  labels: {{- $labels | nindent 4 }}
rules:
  - { apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create] }
  # To delete the login of a deleted node, and take the node out of the watermark.
  - { apiGroups: [""], resources: [nodes], verbs: [get, list, watch] }
  # This namespace's UID identifies the cluster.
  - { apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}
  labels: {{- $labels | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }
---
# Before Kubernetes 1.30, a token names only its pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [pods], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
{{- end }}
