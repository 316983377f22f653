{{- if not .Values.existingEtcd.url }}
{{- $name := print (include "martlet.name" .) "-etcd" }}
{{- $host := include "martlet.etcdHost" . }}
{{- $labels := include "martlet.labels" (list . "etcd") }}
{{- $selector := include "martlet.selectorLabels" (list . "etcd") }}
{{- $access := include "martlet.etcdAccess" . | fromYaml }}
{{- $scheme := ternary "https" "http" .Values.etcd.secure -}}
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
    matchLabels: {{ $selector }}
  template:
    metadata:
      {{- include "martlet.podMetadata" (list . "etcd") | nindent 6 }}
    spec:
      {{- include "martlet.podSpec" (list . "etcd") | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: etcd
          image: {{ quote .Values.etcd.image }}
          command:
            - /usr/local/bin/etcd
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls={{ $scheme }}://$(POD_NAME).{{ $host }}:2379
            - --initial-advertise-peer-urls={{ $scheme }}://$(POD_NAME).{{ $host }}:2380
            - --initial-cluster={{ range until 3 }}{{ if . }},{{ end }}{{ $name }}-{{ . }}={{ $scheme }}://{{ $name }}-{{ . }}.{{ $host }}:2380{{ end }}
            {{- if .Values.etcd.secure }}
            - --cert-file=/mnt/tls/tls.crt
            - --key-file=/mnt/tls/tls.key
            - --trusted-ca-file=/mnt/tls/ca.crt
            - --client-cert-auth
            - --peer-cert-file=/mnt/tls/tls.crt
            - --peer-key-file=/mnt/tls/tls.key
            - --peer-trusted-ca-file=/mnt/tls/ca.crt
            - --peer-client-cert-auth
            # A peer can change any key without a login. So another certificate of the same authority must not do.
            - --peer-cert-allowed-hostname=$(POD_NAME).{{ $host }}
            # etcd's default token names a position in its log, and a request waits until etcd has reached that. After the
            # volumes were lost, a running broker would wait with its old token instead of logging in again.
            - --auth-token=jwt,sign-method=HS256,priv-key=/mnt/password/password,ttl=1h
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # It changes while one member is lost, when a restart of another would cost the quorum.
            - name: ETCD_INITIAL_CLUSTER_STATE
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: initial-cluster-state}}
            {{- if .Values.etcd.secure }}
            # etcd would compare a peer's address with DNS, where a new pod still has its old one for a while.
            - {name: ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION, value: "true"}
            # These let etcdctl connect in `kubectl exec`.
            - {name: ETCDCTL_ENDPOINTS, value: "https://$(POD_NAME).{{ $host }}:2379"}
            - {name: ETCDCTL_CACERT, value: /mnt/tls/ca.crt}
            - {name: ETCDCTL_CERT, value: /mnt/tls/tls.crt}
            - {name: ETCDCTL_KEY, value: /mnt/tls/tls.key}
            # The login counts as part of connecting, and can take more than the default 2 seconds after a member's removal.
            - {name: ETCDCTL_DIAL_TIMEOUT, value: 30s}
            - {name: ETCDCTL_USER, value: root}
            - name: ETCDCTL_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ quote $access.userSecretName }}, key: password}}
            {{- end }}
            {{- range .Values.etcd.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          readinessProbe:
            httpGet: {path: /health, port: 2381, scheme: HTTP}
            initialDelaySeconds: {{ .Values.readinessDelaySeconds }}
            periodSeconds: 3
            timeoutSeconds: 3
          securityContext: {{ include "martlet.containerSecurity" . }}
          resources: {{ toJson .Values.etcd.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            {{- if .Values.etcd.secure }}
            - {name: tls, mountPath: /mnt/tls, readOnly: true}
            - {name: password, mountPath: /mnt/password, readOnly: true}
            {{- end }}
            {{- range .Values.etcd.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.etcd.sidecars }}
        - {{ toJson . }}
        {{- end }}
      {{- if or .Values.etcd.secure .Values.etcd.extraVolumes }}
      volumes:
        {{- if .Values.etcd.secure }}
        - name: tls
          secret: {secretName: {{ quote $access.certificateSecretName }}}
        - name: password
          secret: {secretName: {{ quote $access.userSecretName }}}
        {{- end }}
        {{- range .Values.etcd.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- if .Values.etcd.secure }}
        # The preflight job reads this on the volumes. Kubernetes also refuses any change here, which protects the quorum
        # from a tool that runs no hooks.
        labels: {martlet/etcd-transport: tls}
        {{- end }}
      spec:
        {{- include "martlet.volumeClaimSpec" .Values.etcd.storage | nindent 8 }}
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
  selector: {{ $selector }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
# etcd holds the users and ACLs. Without etcd.secure, only this policy protects them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  podSelector:
    matchLabels: {{ $selector }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{ include "martlet.selectorLabels" (list . "broker") }}
        {{- if .Values.restoring }}
        - podSelector:
            matchLabels: {{ include "martlet.selectorLabels" (list . "restore") }}
        {{- end }}
      ports: [{port: 2379}]
    - from:
        - podSelector:
            matchLabels: {{ $selector }}
      ports: [{port: 2379}, {port: 2380}]
    - ports: [{port: 2381}]
---
{{ include "martlet.disruptionBudget" (list . "etcd") }}
{{- end }}
