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
{{- if eq (include "martlet.etcdTransport" .) "tls" }}
- name: ETCD_HOSTS
  value: {{ include "martlet.etcdHosts" . }}
{{- end }}
{{- range .Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The name of the secret for each volume, as YAML. It is empty if there is none. */}}
{{- define "martlet.secrets" -}}
{{- $etcd := include "martlet.etcdAccess" . | fromYaml -}}
tls: {{ quote .Values.tls.secretName }}
etcd-ca: {{ quote $etcd.caSecretName }}
etcd-certificate: {{ quote $etcd.certificateSecretName }}
etcd-user: {{ quote $etcd.userSecretName }}
{{- end }}

{{- define "martlet.settingMounts" -}}
- {name: config, mountPath: /etc/martlet, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- range $volume, $secret := include "martlet.secrets" . | fromYaml }}{{ if $secret }}
- {name: {{ $volume }}, mountPath: /mnt/{{ $volume }}, readOnly: true}
{{- end }}{{ end }}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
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
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "martlet.serviceAccount" -}}
serviceAccountName: {{ include "martlet.serviceAccountName" . | quote }}
automountServiceAccountToken: {{ .Values.serviceAccount.automountToken }}
{{- end }}

{{/*
etcd's image has no shell, and a hook after the installation would wait for the brokers, which wait for the login.
So etcd's logins are turned on from here, before anything is stored in it.
*/}}
{{- define "martlet.initContainers" -}}
{{- if eq (include "martlet.etcdTransport" .) "tls" }}
- name: enable-etcd-login
  {{- include "martlet.container" (list . .Values.resources) | nindent 2 }}
  command: [bash, /etc/martlet/enable-etcd-login.sh]
  env:
    - name: ETCD_HOSTS
      value: {{ include "martlet.etcdHosts" . }}
  volumeMounts:
    {{- include "martlet.settingMounts" . | nindent 4 }}
{{- end }}
{{- range .Values.initContainers }}
- {{ toJson . }}
{{- end }}
{{- end }}
