{{- if .Values.prometheusRule.enabled }}
{{- $name := include "martlet.name" . }}
{{- $values := .Values.prometheusRule }}
{{- $groups := (.Files.Get "files/alerts.yml" | replace "https://martlet.example/runbooks" $values.runbookUrl | fromYaml).groups }}

{{- /*
One Prometheus scrapes many programs, and perhaps several releases. So each metric in a rule is restricted to this release.
Otherwise FewDescriptors would fire for any process, and a sum would mix the groups of two clusters.
*/}}
{{- $matchers := printf "namespace=%q,service=%q" .Release.Namespace $name }}
{{- $release := dict "namespace" .Release.Namespace "service" $name }}
{{- $known := list }}
{{- range $group := $groups }}
  {{- $rules := list }}
  {{- range $rule := $group.rules }}
    {{- $known = append $known $rule.alert }}
    {{- if not (has $rule.alert $values.disabledAlerts) }}
      {{- $restricted := regexReplaceAll `\b(up|(?:kafka|martlet|process)_\w+)\b` $rule.expr (print "${1}{" $matchers "}") }}
      {{- $_ := set $rule "expr" (replace "}{" "," $restricted) }}
      {{- $_ := set $rule "labels" (merge dict $release $values.alertLabels $rule.labels) }}
      {{- $rules = append $rules $rule }}
    {{- end }}
  {{- end }}
  {{- $_ := set $group "rules" $rules }}
{{- end }}
{{- range $values.disabledAlerts }}
  {{- if not (has . $known) }}
    {{- fail (printf "prometheusRule.disabledAlerts has %s, which is not the name of an alert" .) }}
  {{- end }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ merge (include "martlet.labels" (list . "broker") | fromJson) $values.labels | toJson }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
