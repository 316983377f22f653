{{- if .Values.restoring -}}
# It only waits. The operator runs /etc/martlet/restore.sh in it.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "martlet.name" . }}-restore
  {{- $metadata := include "martlet.podMetadata" (list . "restore") | fromYaml }}
  labels: {{ toJson $metadata.labels }}
  annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "martlet") $metadata.annotations | toJson }}
spec:
  {{- include "martlet.podSpec" (list . "restore") | nindent 2 }}
  {{- include "martlet.serviceAccount" . | nindent 2 }}
  terminationGracePeriodSeconds: 0
  {{- with include "martlet.initContainers" . }}
  initContainers:
    {{- trim . | nindent 4 }}
  {{- end }}
  containers:
    - name: martlet
      {{- include "martlet.container" (list . .Values.resources) | nindent 6 }}
      command: [sleep, infinity]
      env:
        {{- include "martlet.settingVariables" . | nindent 8 }}
      volumeMounts:
        {{- include "martlet.settingMounts" . | nindent 8 }}
  volumes:
    {{- include "martlet.settingVolumes" . | nindent 4 }}
{{- end }}
