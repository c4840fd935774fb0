{{- $name := include "logagent.name" . }}
{{- $labels := include "logagent.labels" (list . "logagent") }}
{{- $agent := .Values.agent }}
{{- $hasToken := eq (include "logagent.logins" .) "node" }}
{{- $kubeletPods := printf "%s/pods" (clean $agent.podVolumes.kubeletDir) }}
{{- $podSecurity := include "logagent.agentPodSecurity" . | fromJson }}
{{- $security := $agent.securityContext | default dict | deepCopy }}
{{- if and $agent.podVolumes.enabled $agent.podVolumes.readAllFiles }}
  {{- $added := append (dig "capabilities" "add" list $security) "DAC_READ_SEARCH" | uniq }}
  {{- $security = mergeOverwrite $security (dict "capabilities" (dict "add" $added)) }}
{{- end }}
{{- $uid := int (dig "runAsUser" $podSecurity.runAsUser $security) }}
{{- $gid := int (dig "runAsGroup" $podSecurity.runAsGroup $security) }}
{{- if not $agent.priorityClassName }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "logagent.clusterName" . }}
  labels: {{- $labels | nindent 4 }}
value: 1000000
description: Schedules the log agent on every node ahead of ordinary pods.
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
data:
  agent.yaml: |
    {{- include "logagent.agentConfig" . | nindent 4 }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "logagent.selector" (list . "logagent") | nindent 6 }}
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
    {{- if $agent.standby }}
    rollingUpdate: { maxSurge: {{ $agent.maxUnavailable }}, maxUnavailable: 0 }
    {{- else }}
    # No surge: the running agent locks the node's data directory, so a second one could not start.
    rollingUpdate: { maxSurge: 0, maxUnavailable: {{ $agent.maxUnavailable }} }
    {{- end }}
  template:
    metadata:
      labels: {{- include "logagent.podLabels" (list . "logagent" $agent) | nindent 8 }}
      annotations:
        # Agents read their config only at startup, so a change must replace the pods.
        checksum/config: {{ include "logagent.agentConfig" . | sha256sum | quote }}
        kubectl.kubernetes.io/default-container: logagent
        {{- with $agent.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "logagent.podSpec" (list . $agent) | nindent 6 }}
      {{- with $agent.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      priorityClassName: {{ $agent.priorityClassName | default (include "logagent.clusterName" .) | quote }}
      serviceAccountName: {{ include "logagent.serviceAccount" . | quote }}
      automountServiceAccountToken: {{ .Values.rbac.create }}
      terminationGracePeriodSeconds: {{ $agent.terminationGracePeriodSeconds }}
      securityContext: {{ toJson $podSecurity }}
      initContainers:
        # The kubelet creates hostPath directories owned by root, and fsGroup does not apply to them.
        - name: own-data
          {{- include "logagent.image" . | nindent 10 }}
          # While an agent holds the lock, chown would race with its temporary files, and another owner would lock it out.
          command:
            - sh
            - -c
            - |
              exec 9</var/lib/logagent
              flock --shared --nonblock --conflict-exit-code 75 9
              [ $? = 75 ] || exec chown -R "$1" /var/lib/logagent
              owner=`stat --format %u /var/lib/logagent`
              [ "$owner" != {{ $uid }} ] || exit 0
              echo "Cannot give the data directory to user {{ $uid }}: an agent is running in it as user $owner." \
                "To change the user, upgrade once with agent.standby=false." >&2
              exit 1
            - sh
            - "{{ $uid }}:{{ $gid }}"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            runAsUser: 0
            runAsNonRoot: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [CHOWN, DAC_OVERRIDE] }
            {{- with $security.seLinuxOptions }}
            seLinuxOptions: {{ toJson . }}
            {{- end }}
          resources:
            requests: { cpu: 10m, memory: 16Mi }
            limits: { memory: 64Mi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/logagent }
      containers:
        - name: logagent
          {{- include "logagent.image" . | nindent 10 }}
          # Standby is a flag, because the pods of an older version share the ConfigMap and would reject an unknown option.
          command: [logagent, run{{ if $agent.standby }}, --standby{{ end }}]
          env: {{- include "logagent.agentEnv" . | nindent 12 }}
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
          resources: {{ toJson $agent.resources }}
          securityContext: {{ toJson $security }}
          volumeMounts:
            - { name: config, mountPath: /etc/logagent/config, readOnly: true }
            - { name: data, mountPath: /var/lib/logagent }
            # Mounted at the same paths as on the node, because /var/log/containers has symlinks into /var/log/pods.
            - { name: pods, mountPath: /var/log/pods, readOnly: true }
            - { name: containers, mountPath: /var/log/containers, readOnly: true }
            {{- include "logagent.credentialMounts" . | trim | nindent 12 }}
            {{- if $hasToken }}
            - { name: login-token, mountPath: /var/run/secrets/logagent, readOnly: true }
            {{- end }}
            {{- if eq $agent.runtime "docker" }}
            - { name: docker, mountPath: /var/lib/docker/containers, readOnly: true }
            {{- end }}
            {{- if $agent.podVolumes.enabled }}
            # Without propagation, the agent would not see volumes that are mounted after it starts.
            - { name: kubelet-pods, mountPath: {{ quote $kubeletPods }}, readOnly: true, mountPropagation: HostToContainer }
            {{- end }}
            {{- with $agent.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: { name: {{ $name }} }
        - name: data
          hostPath: { path: {{ quote $agent.dataHostPath }}, type: DirectoryOrCreate }
        - name: pods
          hostPath: { path: /var/log/pods, type: Directory }
        - name: containers
          hostPath: { path: /var/log/containers, type: DirectoryOrCreate }
        {{- include "logagent.credentialVolumes" . | trim | nindent 8 }}
        {{- if $hasToken }}
        # Proves the pod's node to the controller. The API server does not accept this audience.
        - name: login-token
          projected:
            defaultMode: 288
            sources:
              - serviceAccountToken: { audience: logagent-controller, expirationSeconds: 600, path: token }
        {{- end }}
        {{- if eq $agent.runtime "docker" }}
        - name: docker
          hostPath: { path: /var/lib/docker/containers, type: DirectoryOrCreate }
        {{- end }}
        {{- if $agent.podVolumes.enabled }}
        - name: kubelet-pods
          hostPath: { path: {{ quote $kubeletPods }}, type: Directory }
        {{- end }}
        {{- with $agent.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
