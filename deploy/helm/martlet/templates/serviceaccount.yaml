{{- if .Values.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "martlet.serviceAccountName" . | quote }}
  labels: {{ include "martlet.labels" (list . "broker") }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
{{- end }}
