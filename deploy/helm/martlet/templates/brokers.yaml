{{- $name := include "martlet.name" . }}
{{- $labels := include "martlet.labels" (list . "broker") }}
{{- $scheme := include "martlet.scheme" . | upper -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}
  replicas: {{ if .Values.restoring }}0{{ else }}{{ .Values.replicas }}{{ end }}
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
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- if .Values.zones.enabled }}
            - name: MARTLET_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            {{- include "martlet.settingVariables" . | nindent 12 }}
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
            {{- include "martlet.settingMounts" . | nindent 12 }}
      volumes:
        {{- include "martlet.settingVolumes" . | nindent 8 }}
  volumeClaimTemplates:
    {{- include "martlet.volumeClaims" .Values.storage | nindent 4 }}
---
{{ include "martlet.disruptionBudget" (list . "broker") }}
