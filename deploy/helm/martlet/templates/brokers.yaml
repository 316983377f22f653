{{- $name := include "martlet.name" . }}
{{- $labels := include "martlet.labels" (list . "broker") }}
{{- $scheme := include "martlet.scheme" . | upper }}
{{- $etcd := .Values.existingEtcd }}
{{- $secrets := dict "tls" .Values.tls.secretName "etcd-ca" $etcd.caSecretName "etcd-certificate" $etcd.certificateSecretName "etcd-user" $etcd.userSecretName -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # A broker may need the others to become ready. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      {{- $checksum := include (print .Template.BasePath "/configmap.yaml") . | sha256sum }}
      annotations: {{ merge (dict "checksum/config" $checksum) .Values.podAnnotations | toJson }}
    spec:
      {{- include "martlet.podSpec" (list . "broker") | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: 120
      containers:
        - name: martlet
          image: {{ quote .Values.image }}
          command: [bash, /etc/martlet/start.sh]
          env:
            - name: XDG_CONFIG_HOME
              value: /etc
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- if .Values.zones.enabled }}
            - name: MARTLET_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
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
            {{- with $etcd.userSecretName }}
            - name: MARTLET_METADATA_STORE_USER
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 9092}
            - {name: internal, containerPort: 9093}
            {{- if .Values.external.type }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: console, containerPort: 9644}
            - {name: registry, containerPort: 8081}
          # This responds during a recovery and while the broker waits for leaders, so a start has no time limit.
          livenessProbe:
            httpGet: {path: /health/live, port: 9644, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          # Updates and evictions wait for this before they take the next broker.
          readinessProbe:
            httpGet: {path: /health/in-sync, port: 9644, scheme: {{ $scheme }}}
            initialDelaySeconds: {{ .Values.readinessDelaySeconds }}
            periodSeconds: 3
            timeoutSeconds: 3
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {{ include "martlet.containerSecurity" . }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /etc/martlet, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- range $volume, $secret := $secrets }}{{ if $secret }}
            - {name: {{ $volume }}, mountPath: /mnt/{{ $volume }}, readOnly: true}
            {{- end }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
        {{- range $volume, $secret := $secrets }}{{ if $secret }}
        - name: {{ $volume }}
          secret: {secretName: {{ quote $secret }}}
        {{- end }}{{ end }}
  volumeClaimTemplates:
    {{- include "martlet.volumeClaims" .Values.storage | nindent 4 }}
---
{{ include "martlet.disruptionBudget" (list . "broker") }}
