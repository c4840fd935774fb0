{{- if .Values.podMonitor.enabled }}
{{- /* Our alert rules need "logagent" in the job's name, and etcd's need "etcd". */}}
{{- $monitors := list (dict "name" (include "logagent.name" .) "app" "logagent" "port" "http" "job" "logagent") }}
{{- if not .Values.externalEtcd.endpoints }}
  {{- $monitors = append $monitors (dict "name" (include "logagent.storeName" .) "app" "logstore" "port" "metrics" "job" "logstore-etcd") }}
{{- end }}
{{- range $monitors }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .name }}
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "logagent.labels" (list $ .app) | nindent 4 }}
    {{- with $.Values.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "logagent.selector" (list $ .app) | nindent 6 }}
  podMetricsEndpoints:
    - port: {{ .port }}
      interval: {{ $.Values.podMonitor.interval }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ .job }} }
        - { action: replace, targetLabel: instance, sourceLabels: [{{ ternary "__meta_kubernetes_pod_node_name" "__meta_kubernetes_pod_name" (eq .app "logagent") }}] }
{{- end }}
{{- end }}
