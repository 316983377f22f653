{{/* What the pods share that run one script of files/ as a client of the brokers: the two jobs and the test. */}}

{{/* Takes a list of the root and a script's name. It is the command that runs the script; arguments can follow. */}}
{{- define "martlet.jobCommand" -}}
{{- $root := first . }}
{{- $brokers := list }}
{{- range until (int (min $root.Values.replicas 3)) }}
  {{- $brokers = append $brokers (printf "%s-%d.%s" (include "martlet.name" $root) . (include "martlet.host" $root)) }}
{{- end -}}
- bash
- -c
- |
  {{- include "martlet.writeClientProperties" (list $root $brokers) | nindent 2 }}
  {{- $root.Files.Get (print "files/" (last .)) | trim | nindent 2 }}
- {{ last . }}
{{- end }}

{{/*
The brokers' secrets are optional here. The preflight job runs before anything is installed, and Argo CD or cert-manager may
create them later. A script that needs a missing one fails to connect.
*/}}
{{- define "martlet.jobVariables" -}}
- name: REPLICAS
  value: {{ include "martlet.replicas" . | quote }}
{{- with .Values.users.secretName }}
- name: KAFKA_INTER_BROKER_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: inter-broker-password, optional: true}}
{{- end }}
{{- end }}

{{- define "martlet.jobMounts" -}}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /mnt/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "martlet.jobVolumes" -}}
- name: tmp
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
{{- with .Values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}], optional: true}
{{- end }}
{{- end }}
