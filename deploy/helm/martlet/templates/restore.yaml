{{- if .Values.restoring -}}
# It only waits. The operator runs /etc/martlet/restore.sh in it.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "martlet.name" . }}-restore
  labels: {{ include "martlet.labels" (list . "restore") }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  {{- include "martlet.podSpec" (list . "restore") | nindent 2 }}
  {{- with .Values.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  terminationGracePeriodSeconds: 0
  containers:
    - name: martlet
      image: {{ quote .Values.image }}
      command: [sleep, infinity]
      env:
        {{- include "martlet.settingVariables" . | nindent 8 }}
      securityContext: {{ include "martlet.containerSecurity" . }}
      resources: {{ toJson .Values.resources }}
      volumeMounts:
        {{- include "martlet.settingMounts" . | nindent 8 }}
  volumes:
    {{- include "martlet.settingVolumes" . | nindent 4 }}
{{- end }}
