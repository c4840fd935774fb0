{{- /* Secrets that exist in the cluster are reused, so an upgrade changes no certificate. A deleted one is issued again. */}}
{{- if not .Values.externalEtcd.endpoints }}
{{- if ne (empty .Values.store.tls.existingSecret) (empty .Values.agent.tls.existingSecret) }}
  {{- fail "Set both store.tls.existingSecret and agent.tls.existingSecret, or neither: they must trust each other's CA." }}
{{- end }}
{{- if not .Values.store.tls.existingSecret }}
{{- $name := include "logagent.name" . }}
{{- $days := int .Values.certificates.days }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace (printf "%s-ca" $name)).data }}
{{- $ca := "" }}
{{- if $stored }}
  {{- $ca = buildCustomCert (index $stored "tls.crt") (index $stored "tls.key") }}
{{- else }}
  {{- $ca = genCAWithKey "logstore CA" (int (mul 10 $days)) (genPrivateKey "ecdsa") }}
{{- end }}
{{- $secrets := dict "ca" (dict "tls.crt" (b64enc $ca.Cert) "tls.key" (b64enc $ca.Key)) }}
{{- $hosts := append (splitList "," (include "logagent.storeHosts" .)) "localhost" }}
{{- $subjects := dict
  "store-tls" (dict "cn" "logstore-member" "ips" (list "127.0.0.1") "hosts" $hosts)
  "agent-tls" (dict "cn" "logagent-kubernetes" "ips" list "hosts" list) }}
{{- range $suffix, $subject := $subjects }}
  {{- $data := (lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s" $name $suffix)).data | default dict }}
  {{- if ne (get $data "ca.crt") (b64enc $ca.Cert) }}
    {{- $new := genSignedCertWithKey $subject.cn $subject.ips $subject.hosts $days $ca (genPrivateKey "ecdsa") }}
    {{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
  {{- end }}
  {{- $_ := set $secrets $suffix $data }}
{{- end }}
{{- range $suffix, $data := $secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-{{ $suffix }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "logagent.labels" (list $ "logagent") | nindent 4 }}
type: kubernetes.io/tls
data: {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
