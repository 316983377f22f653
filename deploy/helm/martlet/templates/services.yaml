{{- $name := include "martlet.name" . }}
{{- $brokers := include "martlet.selectorLabels" (list . "broker") -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ include "martlet.labels" (list . "broker") }}
spec:
  clusterIP: None
  # A broker that is behind with one partition is not ready, and may lead others.
  publishNotReadyAddresses: true
  selector: {{ $brokers }}
  ports:
    - {name: client, port: 9092}
    - {name: internal, port: 9093}
    - {name: metrics, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-http
  labels: {{ include "martlet.labels" (list . "http") }}
spec:
  selector: {{ $brokers }}
  ports:
    - {name: console, port: 9644}
    - {name: registry, port: 8081}

{{- $external := .Values.external }}
{{- if $external.type }}
{{- range until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ . }}-external
  labels: {{ include "martlet.labels" (list $ "external") }}
  {{- $annotations := deepCopy $external.annotations }}
  {{- if $external.domain }}
    {{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (printf "%s-%d.%s" $name . $external.domain) }}
  {{- end }}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ $external.type }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}
  ports:
    - name: external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort . }}
      {{- end }}
{{- end }}
{{- end }}
