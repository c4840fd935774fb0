{{- /*
Fails the release before it changes anything, if the new agents would reject their config. On a first install, nothing
else of the release exists yet. So the pod carries the configs in its annotations, and every Secret is optional.
*/}}
{{- if .Values.configCheck.enabled }}
{{- $agent := .Values.agent }}
{{- $secret := include "logagent.controllerSecret" . }}

{{- /* The agent config without the chart's own credentials, whose files `logagent check` would read. */}}
{{- $config := include "logagent.mergedConfig" (list . false) | fromYaml }}
{{- /* A login needs the certificate or a token file, and the check doesn't read the token file. */}}
{{- with ($config.store).login }}
  {{- if and .url (not .tokenFile) }}{{ $_ := set . "tokenFile" "/unused" }}{{ end }}
{{- end }}

{{- /* The groups of all nodes whose collect config this release does not replace. */}}
{{- $storedGroups := append ($config.groups | default list) "all" | uniq }}
{{- if .Values.collectConfig.enabled }}{{ $storedGroups = without $storedGroups "kubernetes" }}{{ end }}

{{- $env := include "logagent.agentEnv" . | fromYamlArray }}
{{- range $env }}
  {{- range $kind, $source := .valueFrom }}
    {{- if has $kind (list "secretKeyRef" "configMapKeyRef") }}{{ $_ := set $source "optional" true }}{{ end }}
  {{- end }}
{{- end }}

{{- /* Only the volumes that an option refers to. The others hold logs, and may not exist on this pod's node. */}}
{{- $options := toJson (list (omit $agent.config "allow") $agent.env) }}
{{- $mounts := list }}
{{- $isMounted := dict }}
{{- range include "logagent.credentialMounts" . | fromYamlArray | concat ($agent.volumeMounts | default list) }}
  {{- if regexMatch (printf "\"%s[/\"]" (regexQuoteMeta (clean .mountPath))) $options }}
    {{- $mounts = append $mounts . }}
    {{- $_ := set $isMounted .name true }}
  {{- end }}
{{- end }}
{{- $volumes := list }}
{{- range include "logagent.credentialVolumes" . | fromYamlArray | concat ($agent.volumes | default list | deepCopy) }}
  {{- if hasKey $isMounted .name }}
    {{- range compact (list .secret .configMap) }}{{ $_ := set . "optional" true }}{{ end }}
    {{- $volumes = append $volumes . }}
  {{- end }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "logagent.name" . }}-check
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "logagent.labels" (list . "logagent-check") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    # A failed Job stays, so that you can read its log. Don't have Helm print the log: that crashes Flux's helm-controller 1.4.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: {{ .Values.collectConfig.timeoutSeconds }}
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "logagent.podLabels" (list . "logagent-check" .Values.controller) | nindent 8 }}
      annotations:
        logagent/agent-config: {{ toYaml $config | toJson }}
        logagent/entries: {{ ternary .Values.collectConfig.entries list .Values.collectConfig.enabled | toJson | toJson }}
        {{- with .Values.controller.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- /* Not the agents' tolerations, which would allow an offline node. */}}
      {{- include "logagent.controllerPodSpec" . | nindent 6 }}
      restartPolicy: Never
      {{- if not .Values.serviceAccount.create }}
      serviceAccountName: {{ include "logagent.serviceAccount" . | quote }}
      {{- end }}
      automountServiceAccountToken: false
      # With mounts, it must be able to read the same files as the agent.
      securityContext: {{ ternary (toJson .Values.controller.podSecurityContext) (include "logagent.agentPodSecurity" .) (empty $mounts) }}
      containers:
        # The default excludePaths match this name. Otherwise, deleting the pod during an upgrade could cause a loss record.
        - name: logagent
          {{- include "logagent.image" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              {{- if $agent.standby }}
              if ! logagent run --help | grep -e --standby >/dev/null; then
                echo "agent.standby requires an image of 0.6.0 or later. To downgrade, also set agent.standby=false." >&2
                exit 1
              fi
              {{- end }}
              logagent check --collect /etc/logagent/config/entries.json
              for group; do
                key=/logagent/groups/$group/collect_config
                # There is no store before the first install, and a broken store must not block its own fix.
                if ! stored=`logctl get "$key" --print-value-only`; then
                  echo "Skipping the collect configs in the store, which cannot be read"
                  break
                fi
                [ -n "$stored" ] || continue
                echo "Checking $key"
                printf %s "$stored" | logagent check --collect -
              done
            - sh
          args: {{ toJson $storedGroups }}
          env:
            {{- toYaml $env | nindent 12 }}
            {{- include "logagent.controllerEnv" (list . "/etc/logagent/controller" true) | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .Values.controller.resources }}
          securityContext: {{ toJson .Values.controller.securityContext }}
          volumeMounts:
            - { name: config, mountPath: /etc/logagent/config, readOnly: true }
            {{- if $secret }}
            - { name: controller-tls, mountPath: /etc/logagent/controller, readOnly: true }
            {{- end }}
            {{- with $mounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          downwardAPI:
            items:
              - { path: agent.yaml, fieldRef: { fieldPath: "metadata.annotations['logagent/agent-config']" } }
              - { path: entries.json, fieldRef: { fieldPath: "metadata.annotations['logagent/entries']" } }
        {{- if $secret }}
        - name: controller-tls
          secret: { secretName: {{ quote $secret }}, defaultMode: 288, optional: true }
        {{- end }}
        {{- with $volumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
