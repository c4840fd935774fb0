{{/* Always starts with "logagent", so that the default excludePaths match the agents' pods. */}}
{{- define "logagent.name" -}}
{{- $isPrefixed := hasPrefix "logagent-" (printf "%s-" .Release.Name) -}}
{{- $name := ternary .Release.Name (printf "logagent-%s" .Release.Name) $isPrefixed -}}
{{- /* A StatefulSet's name is limited to 52 characters. */ -}}
{{- if gt (len $name) 46 -}}
{{- fail (printf "Cannot use the name %s: it is longer than 46 characters. Choose a shorter release name." $name) -}}
{{- end -}}
{{- /* Helm allows dots in a release's name, but a Service's name cannot have them. */ -}}
{{- if contains "." $name -}}
{{- fail (printf "Cannot use the name %s: it contains a dot. Choose another release name." $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "logagent.storeName" -}}
{{ include "logagent.name" . }}-store
{{- end }}

{{- define "logagent.controllerName" -}}
{{ include "logagent.name" . }}-controller
{{- end }}

{{/* The agents' service account. */}}
{{- define "logagent.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{- .Values.serviceAccount.name | default (include "logagent.name" .) -}}
{{- else -}}
{{- required "serviceAccount.create=false requires serviceAccount.name" .Values.serviceAccount.name -}}
{{- end -}}
{{- end }}

{{/* For resources that have no namespace. */}}
{{- define "logagent.clusterName" -}}
{{ include "logagent.name" . }}.{{ .Release.Namespace }}
{{- end }}

{{/* Takes a list: the root context, and the application's name. */}}
{{- define "logagent.selector" -}}
app.kubernetes.io/name: {{ index . 1 }}
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- end }}

{{/* Takes the same list. */}}
{{- define "logagent.labels" -}}
{{ include "logagent.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* Takes the same list, followed by the application's values. The chart's labels win, because selectors need them. */}}
{{- define "logagent.podLabels" -}}
{{- toYaml (merge (include "logagent.labels" . | fromYaml) ((index . 2).podLabels | default dict)) -}}
{{- end }}

{{- define "logagent.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* The fields that all pod specs share. Takes a list: the root context, and values with nodeSelector and tolerations. */}}
{{- define "logagent.podSpec" -}}
# A Service named logagent-… or etcd would inject variables that the programs read as options.
enableServiceLinks: false
nodeSelector: {{ toJson (index . 1).nodeSelector }}
tolerations: {{ toJson (index . 1).tolerations }}
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "logagent.listenHost" -}}
{{ if .Values.ipv6 }}[::]{{ else }}0.0.0.0{{ end }}
{{- end }}

{{/* The members' DNS names, separated by commas. */}}
{{- define "logagent.storeHosts" -}}
{{- $store := include "logagent.storeName" . -}}
{{- range $index := until (int .Values.store.replicas) }}{{ if $index }},{{ end }}{{ $store }}-{{ $index }}.{{ $store }}{{ end -}}
{{- end }}

{{/* The store's client URLs, separated by commas. */}}
{{- define "logagent.endpoints" -}}
{{- if .Values.externalEtcd.endpoints -}}
{{- join "," .Values.externalEtcd.endpoints -}}
{{- else -}}
{{- range $index, $host := splitList "," (include "logagent.storeHosts" .) }}{{ if $index }},{{ end }}https://{{ $host }}:2379{{ end -}}
{{- end -}}
{{- end }}

{{/* Empty if the agents connect to an external etcd without a certificate. */}}
{{- define "logagent.agentSecret" -}}
{{- if .Values.agent.tls.existingSecret -}}
{{- .Values.agent.tls.existingSecret -}}
{{- else if not .Values.externalEtcd.endpoints -}}
{{- include "logagent.name" . }}-agent-tls
{{- end -}}
{{- end }}

{{/* Empty if the controller connects to an external etcd without a certificate. */}}
{{- define "logagent.controllerSecret" -}}
{{- if .Values.controller.tls.existingSecret -}}
{{- .Values.controller.tls.existingSecret -}}
{{- else if .Values.externalEtcd.endpoints -}}
{{- .Values.agent.tls.existingSecret -}}
{{- else -}}
{{- .Values.store.tls.existingSecret | default (printf "%s-tls" (include "logagent.controllerName" .)) -}}
{{- end -}}
{{- end }}

{{/*
How agents log in to the store: node, shared or none. `auto` is none wherever logins would lock the agents out: with
their own user or keys, or with the store's certificate. A token proves only a node's name, so other agent IDs need shared.
*/}}
{{- define "logagent.logins" -}}
{{- $hasOwnAccess := pick (.Values.agent.config.store | default dict) "username" "key" "statusKey" "endpoints" | values | compact -}}
{{- $canProveNode := .Values.rbac.create -}}
{{- range .Values.agent.env -}}
  {{- if regexMatch "^LOGAGENT_STORE_(USERNAME|KEY|STATUS_KEY|ENDPOINTS)$" .name }}{{ $hasOwnAccess = true }}{{ end -}}
  {{- if eq .name "LOGAGENT_IP" }}{{ $canProveNode = false }}{{ end -}}
{{- end -}}
{{- if ne .Values.controller.logins "auto" -}}
{{- .Values.controller.logins -}}
{{- else if or .Values.externalEtcd.endpoints $hasOwnAccess (eq (include "logagent.agentSecret" .) .Values.store.tls.existingSecret) -}}
none
{{- else -}}
{{- ternary "node" "shared" $canProveNode -}}
{{- end -}}
{{- end }}

{{/* Takes a list: the root context, and the directory of the certificate, or "" for none. */}}
{{- define "logagent.logctlEnv" -}}
- { name: ETCDCTL_ENDPOINTS, value: {{ include "logagent.endpoints" (first .) | quote }} }
{{- with index . 1 }}
- { name: ETCDCTL_CACERT, value: {{ . }}/ca.crt }
- { name: ETCDCTL_CERT, value: {{ . }}/tls.crt }
- { name: ETCDCTL_KEY, value: {{ . }}/tls.key }
{{- end }}
{{- end }}

{{/* Takes a list: the root context, the directory of the certificate, and whether the password may be missing. */}}
{{- define "logagent.controllerEnv" -}}
{{- $root := first . -}}
{{- include "logagent.logctlEnv" (list $root (and (include "logagent.controllerSecret" $root) (index . 1))) }}
{{- with $root.Values.externalEtcd.controllerSecret }}
{{- range $variable, $key := dict "ETCDCTL_USER" "username" "ETCDCTL_PASSWORD" "password" }}
- name: {{ $variable }}
  valueFrom:
    secretKeyRef: { name: {{ quote $root.Values.externalEtcd.controllerSecret }}, key: {{ $key }}, optional: {{ index $ 2 }} }
{{- end }}
{{- end }}
{{- end }}

{{/* The store's placement applies by default, as it did to the Job of chart 0.3.0. */}}
{{- define "logagent.controllerPodSpec" -}}
{{- $controller := .Values.controller -}}
{{- $placement := dict
  "nodeSelector" ($controller.nodeSelector | default .Values.store.nodeSelector)
  "tolerations" ($controller.tolerations | default .Values.store.tolerations) -}}
{{- include "logagent.podSpec" (list . $placement) }}
{{- with $controller.affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- with $controller.priorityClassName | default .Values.store.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/*
As JSON. containerd's logs are root:root 0640, hence the group. Capabilities would not help: they have no effect for
non-root users here. The store runs as 65532, and its volume is within reach of podVolumes.
*/}}
{{- define "logagent.agentPodSecurity" -}}
{{- $agent := .Values.agent -}}
{{- $needsRoot := or (ne $agent.runtime "containerd") (and $agent.podVolumes.enabled $agent.podVolumes.readAllFiles) -}}
{{- $pod := $agent.podSecurityContext | default dict -}}
{{- $user := dig "runAsUser" (dig "runAsUser" (ternary 0 65531 $needsRoot) $pod) ($agent.securityContext | default dict) -}}
{{- if kindIs "invalid" $user -}}
  {{- fail "The agent's runAsUser cannot be null: the init container gives the data directory to that user." -}}
{{- end -}}
{{- $uid := int $user -}}
{{- if and $agent.podVolumes.enabled $agent.podVolumes.readAllFiles (ne $uid 0) -}}
  {{- fail "agent.podVolumes.readAllFiles has no effect unless the agent runs as root. Remove the agent's runAsUser." -}}
{{- end -}}
{{- $defaults := dict "runAsUser" $uid "runAsGroup" $uid "runAsNonRoot" (ne $uid 0) "supplementalGroups" (list 0)
  "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- toJson (mergeOverwrite $defaults $pod) -}}
{{- end }}

{{/* Each name appears once, because server-side apply rejects duplicates. */}}
{{- define "logagent.agentEnv" -}}
{{- $overridden := list -}}
{{- range .Values.agent.env }}{{ $overridden = append $overridden .name }}{{ end -}}
{{- $env := list -}}
{{- range include "logagent.defaultAgentEnv" . | fromYamlArray -}}
  {{- if not (has .name $overridden) }}{{ $env = append $env . }}{{ end -}}
{{- end -}}
{{- toYaml (concat $env (.Values.agent.env | default list)) -}}
{{- end }}

{{- define "logagent.defaultAgentEnv" -}}
# A variable instead of a flag, so that `kubectl exec … logagent doctor` uses this config too.
- { name: LOGAGENT_CONFIG, value: /etc/logagent/config/agent.yaml }
- name: LOGAGENT_IP
  valueFrom:
    fieldRef: { fieldPath: spec.nodeName }
# The host name in records, and the node whose pods the agent watches.
- name: LOGAGENT_MACHINE_NAME
  valueFrom:
    fieldRef: { fieldPath: spec.nodeName }
{{- with .Values.kafka.sasl }}
{{- if .existingSecret }}
- name: LOGAGENT_SINK_SASL_PASSWORD
  valueFrom:
    secretKeyRef: { name: {{ quote .existingSecret }}, key: {{ quote .passwordKey }} }
{{- end }}
{{- end }}
{{- end }}

{{/* No subPath, so that updates to the Secrets reach the pod. */}}
{{- define "logagent.credentialMounts" -}}
{{- if include "logagent.agentSecret" . }}
- { name: tls, mountPath: /etc/logagent/tls, readOnly: true }
{{- end }}
{{- if .Values.kafka.tls.existingSecret }}
- { name: kafka, mountPath: /etc/logagent/kafka, readOnly: true }
{{- end }}
{{- end }}

{{/* Mode 0440: readable by root and its group. */}}
{{- define "logagent.credentialVolumes" -}}
{{- with include "logagent.agentSecret" . }}
- name: tls
  secret: { secretName: {{ quote . }}, defaultMode: 288 }
{{- end }}
{{- with .Values.kafka.tls.existingSecret }}
- name: kafka
  secret: { secretName: {{ quote . }}, defaultMode: 288 }
{{- end }}
{{- end }}

{{- define "logagent.agentConfig" -}}
{{- include "logagent.mergedConfig" (list . true) -}}
{{- end }}

{{/* Takes a list: the root context, and whether to include the options that name the chart's credential files. */}}
{{- define "logagent.mergedConfig" -}}
{{- $root := first . -}}
{{- $values := $root.Values -}}
{{- $withCredentials := index . 1 -}}

{{- $sink := dict "type" "kafka" "brokers" $values.kafka.brokers -}}
{{- with $values.kafka.tls -}}
  {{- if .enabled -}}
    {{- $_ := set $sink "tls" (dict "enabled" true) -}}
    {{- if and .existingSecret $withCredentials }}{{ $_ := set $sink.tls "ca" "/etc/logagent/kafka/ca.crt" }}{{ end -}}
  {{- else if .existingSecret -}}
    {{- fail "kafka.tls.existingSecret requires kafka.tls.enabled=true" -}}
  {{- end -}}
{{- end -}}
{{- with $values.kafka.sasl -}}
  {{- if eq .mechanism "aws-msk-iam" -}}
    {{- if not $values.kafka.tls.enabled }}{{ fail "kafka.sasl.mechanism=aws-msk-iam requires kafka.tls.enabled=true" }}{{ end -}}
    {{- $_ := set $sink "sasl" (dict "mechanism" .mechanism) -}}
    {{- with .region }}{{ $_ := set $sink.sasl "region" . }}{{ end -}}
    {{- with .roleArn }}{{ $_ := set $sink.sasl "roleArn" . }}{{ end -}}
  {{- else if or .region .roleArn -}}
    {{- fail "kafka.sasl.region and kafka.sasl.roleArn require kafka.sasl.mechanism=aws-msk-iam" -}}
  {{- else if ne .mechanism "none" -}}
    {{- $_ := required "kafka.sasl.mechanism requires kafka.sasl.existingSecret" .existingSecret -}}
    {{- $username := required "kafka.sasl.mechanism requires kafka.sasl.username" .username -}}
    {{- $_ := set $sink "sasl" (dict "mechanism" .mechanism "username" $username) -}}
  {{- end -}}
{{- end -}}

{{- $store := dict "endpoints" (splitList "," (include "logagent.endpoints" $root)) -}}
{{- if and $withCredentials (include "logagent.agentSecret" $root) -}}
  {{- $_ := set $store "tls" (dict "ca" "/etc/logagent/tls/ca.crt" "cert" "/etc/logagent/tls/tls.crt" "key" "/etc/logagent/tls/tls.key") -}}
{{- end -}}
{{- $logins := include "logagent.logins" $root -}}
{{- if ne $logins "none" -}}
  {{- $login := dict "url" (printf "https://%s:2383" (include "logagent.controllerName" $root)) -}}
  {{- if eq $logins "node" }}{{ $_ := set $login "tokenFile" "/var/run/secrets/logagent/token" }}{{ end -}}
  {{- /* The store's certificate does not have the controller's DNS name. */ -}}
  {{- if eq (include "logagent.controllerSecret" $root) $values.store.tls.existingSecret -}}
    {{- $_ := set $login "serverName" "localhost" -}}
  {{- end -}}
  {{- $_ := set $store "login" $login -}}
{{- end -}}

{{- $allow := list "/var/log/pods/**" "/var/log/containers/**" -}}
{{- if eq $values.agent.runtime "docker" -}}
  {{- /* Only the logs: the directory also holds each container's environment variables. */ -}}
  {{- $allow = append $allow "/var/lib/docker/containers/*/*-json.log*" -}}
{{- end -}}
{{- $http := printf "%s:2381" (include "logagent.listenHost" $root) -}}
{{- $config := dict "sink" $sink "store" $store "allow" $allow "groups" (list "kubernetes") "dataDir" "/var/lib/logagent" "http" $http -}}
{{- if $values.agent.nodeLabels }}{{ $_ := set $config "cloud" (dict "source" "kubernetes") }}{{ end -}}
{{- $config = mergeOverwrite $config (deepCopy $values.agent.config) -}}
{{- with $values.agent.podVolumes -}}
  {{- if .enabled -}}
    {{- $kubernetes := dict "kubeletDir" (clean .kubeletDir) -}}
    {{- $config = mergeOverwrite $config (dict "allow" (concat $config.allow .allow) "kubernetes" $kubernetes) -}}
  {{- end -}}
{{- end -}}
{{- toYaml $config -}}
{{- end }}
