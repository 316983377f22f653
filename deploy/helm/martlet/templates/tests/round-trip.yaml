apiVersion: v1
kind: Pod
metadata:
  name: {{ include "martlet.name" . }}-test
  {{- $metadata := include "martlet.podMetadata" (list . "test") | fromYaml }}
  labels: {{ toJson $metadata.labels }}
  annotations: {{ merge (dict "helm.sh/hook" "test") $metadata.annotations | toJson }}
spec:
  {{- include "martlet.podSpec" (list . "test") | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  containers:
    - name: martlet
      {{- include "martlet.container" (list . .Values.jobs.resources) | nindent 6 }}
      command:
        {{- include "martlet.jobCommand" (list . "test.sh") | nindent 8 }}
      env:
        {{- include "martlet.jobVariables" . | nindent 8 }}
        - name: POD_UID
          valueFrom: {fieldRef: {fieldPath: metadata.uid}}
        - name: TOPIC
          value: {{ print .Values.tests.topicPrefix "$(POD_UID)" | quote }}
      volumeMounts:
        {{- include "martlet.jobMounts" . | nindent 8 }}
  volumes:
    {{- include "martlet.jobVolumes" . | nindent 4 }}
