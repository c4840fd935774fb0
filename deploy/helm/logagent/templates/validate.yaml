{{- /* Rejects values that the schema allows but that cannot work together. Helm renders this file first. */}}
{{- if not (and .Values.controller .Values.operator) }}
  {{- fail "The values lack this chart's defaults. Upgrade with --reset-then-reuse-values instead of --reuse-values." }}
{{- end }}
{{- $logins := include "logagent.logins" . }}

{{- if .Values.collectConfig.enabled }}
  {{- if not (has "kubernetes" (include "logagent.agentConfig" . | fromYaml).groups) }}
    {{- fail "collectConfig applies only to the group `kubernetes`. Add it to agent.config.groups, or set collectConfig.enabled=false." }}
  {{- end }}
  {{- range .Values.collectConfig.entries }}
    {{- if and (hasKey . "kubernetes") (not $.Values.rbac.create) }}
      {{- fail "Pod metadata requires rbac.create=true. Enable it, or set collectConfig.entries without `kubernetes`." }}
    {{- end }}
    {{- if and (hasKey . "syslog") $.Values.agent.standby }}
      {{- fail "A syslog entry requires agent.standby=false: a Service would send messages to standbys, which don't listen." }}
    {{- end }}
  {{- end }}
{{- end }}

{{- with .Values.agent.podVolumes }}
  {{- if and .enabled (not .allow) }}
    {{- fail "agent.podVolumes.enabled requires agent.podVolumes.allow, such as [/app/logs/**]" }}
  {{- else if and .enabled (not $.Values.rbac.create) }}
    {{- fail "agent.podVolumes.enabled requires rbac.create=true" }}
  {{- end }}
{{- end }}

{{- if and .Values.agent.nodeLabels (not .Values.rbac.create) }}
  {{- fail "agent.nodeLabels requires rbac.create=true" }}
{{- end }}
{{- if and (eq $logins "node") (not .Values.rbac.create) }}
  {{- fail "controller.logins=node requires rbac.create=true" }}
{{- end }}
{{- if eq (include "logagent.serviceAccount" .) "default" }}
  {{- fail "The agents cannot use the service account `default`: every pod in the namespace would get their access." }}
{{- else if eq (include "logagent.serviceAccount" .) (include "logagent.controllerName" .) }}
  {{- fail "The agents cannot use the controller's service account. Choose another serviceAccount.name." }}
{{- end }}
{{- if and .Values.certificates.certManager.issuerRef (not .Values.certificates.certManager.enabled) }}
  {{- fail "certificates.certManager.issuerRef requires certificates.certManager.enabled=true" }}
{{- end }}

{{- if .Values.externalEtcd.endpoints }}
  {{- if .Values.certificates.certManager.enabled }}
    {{- fail "certificates.certManager applies only to the chart's own store. For an external etcd, use existing Secrets." }}
  {{- end }}
  {{- if and (ne $logins "none") (not (and .Values.controller.tls.existingSecret .Values.agent.tls.existingSecret)) }}
    {{- fail "With an external etcd, controller.logins requires controller.tls.existingSecret and agent.tls.existingSecret" }}
  {{- end }}
{{- else if ne (empty .Values.store.tls.existingSecret) (empty .Values.agent.tls.existingSecret) }}
  {{- fail "Set both store.tls.existingSecret and agent.tls.existingSecret, or neither: they must trust each other's CA." }}
{{- else if .Values.store.tls.existingSecret }}
  {{- if .Values.certificates.certManager.enabled }}
    {{- fail "Set either certificates.certManager.enabled or store.tls.existingSecret, not both" }}
  {{- end }}
{{- else if or .Values.controller.tls.existingSecret .Values.operator.tls.existingSecret }}
  {{- fail "controller.tls.existingSecret and operator.tls.existingSecret require store.tls.existingSecret: they must share a CA." }}
{{- end }}

{{- if ne $logins "none" }}
  {{- $adminSecrets := list .Values.store.tls.existingSecret .Values.controller.tls.existingSecret .Values.operator.tls.existingSecret }}
  {{- if has .Values.agent.tls.existingSecret (compact $adminSecrets) }}
    {{- fail "The agents cannot share a Secret with the store, the controller or the operators, who are administrators. Change agent.tls.existingSecret." }}
  {{- end }}
  {{- if and .Values.externalEtcd.controllerSecret (not .Values.externalEtcd.endpoints) }}
    {{- fail "externalEtcd.controllerSecret requires externalEtcd.endpoints or controller.logins=none" }}
  {{- end }}
{{- end }}
