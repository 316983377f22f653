{{- $name := include "martlet.name" . }}
{{- $scheme := include "martlet.scheme" . | upper -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "martlet.labels" (list . "broker") }}
  {{- with .Values.admissionPolicy.drainedBrokers }}
  annotations:
    martlet/drained-brokers: {{ join "," . | quote }}
  {{- end }}
spec:
  serviceName: {{ $name }}
  replicas: {{ include "martlet.replicas" . }}
  # A broker may need the others to become ready. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "martlet.selectorLabels" (list . "broker") }}
  template:
    metadata:
      {{- $metadata := include "martlet.podMetadata" (list . "broker") | fromYaml }}
      {{- $files := (include (print .Template.BasePath "/configmap.yaml") . | fromYaml).data }}
      {{- $annotations := dict "checksum/config" (toJson $files | sha256sum) "kubectl.kubernetes.io/default-container" "martlet" }}
      labels: {{ toJson $metadata.labels }}
      annotations: {{ merge $annotations $metadata.annotations | toJson }}
    spec:
      {{- include "martlet.podSpec" (list . "broker") | nindent 6 }}
      {{- include "martlet.serviceAccount" . | nindent 6 }}
      terminationGracePeriodSeconds: 120
      {{- with include "martlet.initContainers" . }}
      initContainers:
        {{- trim . | nindent 8 }}
      {{- end }}
      containers:
        - name: martlet
          {{- include "martlet.container" (list . .Values.resources) | nindent 10 }}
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
          # Updates and evictions wait for this before they take the next broker. It checks the whole cluster until it has
          # passed once. After that an outage of etcd or of another broker does not fail it.
          readinessProbe:
            httpGet: {path: "/health/in-sync?probe=readiness", port: 9644, scheme: {{ $scheme }}}
            initialDelaySeconds: {{ .Values.readinessDelaySeconds }}
            periodSeconds: 3
            timeoutSeconds: 10
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- include "martlet.settingMounts" . | nindent 12 }}
        {{- range .Values.sidecars }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        {{- include "martlet.settingVolumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "martlet.volumeClaimSpec" .Values.storage | nindent 8 }}
---
{{ include "martlet.disruptionBudget" (list . "broker") }}
