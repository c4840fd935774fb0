{{- $labels := include "logagent.labels" (list . "logagent") }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "logagent.serviceAccount" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- if .Values.rbac.create }}
---
# Each agent requests only its own node's pods, but RBAC cannot enforce a field selector.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "logagent.clusterName" . }}
  labels: {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods{{ if .Values.rbac.namespaces }}, namespaces{{ end }}{{ if .Values.rbac.nodes }}, nodes{{ end }}]
    verbs: [list, watch]
  {{- if .Values.agent.nodeLabels }}
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  {{- end }}
  {{- if .Values.agent.podVolumes.enabled }}
  # The kubelet names a claim's directory after its PersistentVolume.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "logagent.clusterName" . }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "logagent.clusterName" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "logagent.serviceAccount" . | quote }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}
