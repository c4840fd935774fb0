{{- if .Values.collectConfig.enabled }}
{{- $name := printf "%s-collect-config" (include "logagent.name" .) }}
{{- $labels := include "logagent.labels" (list . "logctl") }}
{{- $secret := include "logagent.agentSecret" . }}
{{- if not (has "kubernetes" (include "logagent.agentConfig" . | fromYaml).groups) }}
  {{- fail "collectConfig applies only to the group `kubernetes`. Add it to agent.config.groups, or set collectConfig.enabled=false." }}
{{- end }}
{{- range .Values.collectConfig.entries }}
  {{- if and (hasKey . "kubernetes") (not $.Values.rbac.create) }}
    {{- fail "Pod metadata requires rbac.create=true. Enable it, or set collectConfig.entries without `kubernetes`." }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
data:
  entries.json: |
    {{- toPrettyJson .Values.collectConfig.entries | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    # A failed Job stays, so that you can read its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: {{ .Values.collectConfig.timeoutSeconds }}
  backoffLimit: 1
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- include "logagent.podSpec" (list . .Values.store) | nindent 6 }}
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsUser: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        # The default excludePaths match this name. Otherwise, deleting the pod during an upgrade could cause a loss record.
        - name: logagent
          {{- include "logagent.image" . | nindent 10 }}
          command:
            - sh
            - -c
            - |
              key=/logagent/groups/kubernetes/collect_config
              until logctl get $key --keys-only; do sleep 2; done
              exec logctl put $key < /etc/logagent/collect/entries.json
          env: {{- include "logagent.logctlEnv" . | nindent 12 }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          {{- include "logagent.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - { name: collect, mountPath: /etc/logagent/collect, readOnly: true }
            {{- if $secret }}
            - { name: tls, mountPath: /etc/logagent/tls, readOnly: true }
            {{- end }}
      volumes:
        - name: collect
          configMap: { name: {{ $name }} }
        {{- if $secret }}
        - name: tls
          secret: { secretName: {{ quote $secret }}, defaultMode: 288 }
        {{- end }}
{{- end }}
