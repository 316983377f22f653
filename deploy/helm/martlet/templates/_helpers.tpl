{{- define "martlet.name" -}}
{{ .Release.Name }}{{ if not (contains "martlet" .Release.Name) }}-martlet{{ end }}
{{- end }}

{{/* The names of the headless services. A pod is POD.HOST. */}}
{{- define "martlet.host" -}}
{{ include "martlet.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "martlet.etcdHost" -}}
{{ include "martlet.name" . }}-etcd.{{ .Release.Namespace }}.svc
{{- end }}

{{/* An upgrade with --reuse-values lacks the defaults that the installed chart did not have. */}}
{{- define "martlet.clusterDomain" -}}
{{ .Values.clusterDomain | default "cluster.local" }}
{{- end }}

{{- define "martlet.scheme" -}}
{{ if .Values.tls.secretName }}https{{ else }}http{{ end }}
{{- end }}

{{- define "martlet.protocol" -}}
{{ if .Values.users.secretName }}SASL_SSL{{ else if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* The next three take a list of the root and a component. */}}
{{- define "martlet.labels" -}}
{{ dict "app.kubernetes.io/name" "martlet" "app.kubernetes.io/instance" (first .).Release.Name "app.kubernetes.io/component" (last .) | toJson }}
{{- end }}

{{- define "martlet.podSpec" -}}
{{- $values := (first .).Values -}}
{{- /* Links would be variables such as MARTLET_HTTP_PORT, which look like settings. */ -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{ toJson $values.podSecurityContext }}
{{ pick $values "imagePullSecrets" "nodeSelector" "tolerations" "affinity" | toYaml }}
topologySpreadConstraints:
  {{- range list "kubernetes.io/hostname" (and $values.zones.enabled "topology.kubernetes.io/zone") | compact }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels: {{ include "martlet.labels" $ }}
  {{- end }}
{{- end }}

{{- define "martlet.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "martlet.name" (first .) }}-{{ last . }}
  labels: {{ include "martlet.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "martlet.labels" . }}
{{- end }}

{{- define "martlet.containerSecurity" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* Takes the values of a storage. */}}
{{- define "martlet.volumeClaims" -}}
- metadata: {name: data}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with .className }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests: {storage: {{ quote .size }}}
{{- end }}
