{{- if not .Values.existingEtcd.url }}
{{- $name := print (include "martlet.name" .) "-etcd" }}
{{- $host := include "martlet.etcdHost" . }}
{{- $labels := include "martlet.labels" (list . "etcd") -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "martlet.podSpec" (list . "etcd") | nindent 6 }}
      containers:
        - name: etcd
          image: {{ quote .Values.etcd.image }}
          command:
            - /usr/local/bin/etcd
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls=http://$(POD_NAME).{{ $host }}:2379
            - --initial-advertise-peer-urls=http://$(POD_NAME).{{ $host }}:2380
            - --initial-cluster={{ range until 3 }}{{ if . }},{{ end }}{{ $name }}-{{ . }}=http://{{ $name }}-{{ . }}.{{ $host }}:2380{{ end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # It changes while one member is lost, when a restart of another would cost the quorum.
            - name: ETCD_INITIAL_CLUSTER_STATE
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: initial-cluster-state}}
          readinessProbe:
            httpGet: {path: /health, port: 2381, scheme: HTTP}
            initialDelaySeconds: {{ .Values.readinessDelaySeconds }}
            periodSeconds: 3
            timeoutSeconds: 3
          securityContext: {{ include "martlet.containerSecurity" . }}
          resources: {{ toJson .Values.etcd.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
  volumeClaimTemplates:
    {{- include "martlet.volumeClaims" .Values.etcd.storage | nindent 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
data:
  initial-cluster-state: {{ .Values.etcd.initialClusterState }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
# This etcd has no login, and holds the users and ACLs.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  podSelector:
    matchLabels: {{ $labels }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{ include "martlet.labels" (list . "broker") }}
        {{- if .Values.restoring }}
        - podSelector:
            matchLabels: {{ include "martlet.labels" (list . "restore") }}
        {{- end }}
      ports: [{port: 2379}]
    - from:
        - podSelector:
            matchLabels: {{ $labels }}
      ports: [{port: 2379}, {port: 2380}]
    - ports: [{port: 2381}]
---
{{ include "martlet.disruptionBudget" (list . "etcd") }}
{{- end }}
