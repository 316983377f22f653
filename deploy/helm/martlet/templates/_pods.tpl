{{/* What gives a pod the brokers' settings. The brokers have it, and so has the pod of a restore. */}}

{{- define "martlet.settingVariables" -}}
- name: XDG_CONFIG_HOME
  value: /etc
{{- with .Values.users.secretName }}
- name: KAFKA_CLIENT_USERS
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: client-users}}
- name: KAFKA_CLIENT_PASSWORDS
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: client-passwords}}
- name: KAFKA_INTER_BROKER_USER
  value: inter-broker
- name: KAFKA_INTER_BROKER_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: inter-broker-password}}
{{- end }}
{{- with .Values.existingEtcd.userSecretName }}
- name: MARTLET_METADATA_STORE_USER
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
{{- end }}
{{- range .Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The name of the secret for each volume, as YAML. It is empty if there is none. */}}
{{- define "martlet.secrets" -}}
tls: {{ quote .Values.tls.secretName }}
etcd-ca: {{ quote .Values.existingEtcd.caSecretName }}
etcd-certificate: {{ quote .Values.existingEtcd.certificateSecretName }}
etcd-user: {{ quote .Values.existingEtcd.userSecretName }}
{{- end }}

{{- define "martlet.settingMounts" -}}
- {name: config, mountPath: /etc/martlet, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- range $volume, $secret := include "martlet.secrets" . | fromYaml }}{{ if $secret }}
- {name: {{ $volume }}, mountPath: /mnt/{{ $volume }}, readOnly: true}
{{- end }}{{ end }}
{{- end }}

{{- define "martlet.settingVolumes" -}}
- name: config
  configMap: {name: {{ include "martlet.name" . }}}
- name: tmp
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
{{- range $volume, $secret := include "martlet.secrets" . | fromYaml }}{{ if $secret }}
- name: {{ $volume }}
  secret: {secretName: {{ quote $secret }}}
{{- end }}{{ end }}
{{- end }}
