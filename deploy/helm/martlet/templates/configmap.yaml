apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "martlet.name" . }}
  labels: {{ include "martlet.labels" (list . "broker") }}
data:
  server.properties: |
    {{- $defaults := include "martlet.defaultSettings" . | fromYaml }}
    {{- range $key, $value := mergeOverwrite $defaults .Values.config (include "martlet.fixedSettings" . | fromYaml) }}
    {{- /* JSON's escapes are those of a properties file, and it writes large numbers without an exponent. */}}
    {{ $key }}={{ toRawJson $value | trimPrefix "\"" | trimSuffix "\"" }}
    {{- end }}

  # Lets commands in `kubectl exec` connect as the broker does.
  profiles.toml: |
    current = "broker"
    [broker]
    command-config = "/tmp/client.properties"

  start.sh: |
    set -eu
    {{- if .Values.zones.enabled }}
    : "${MARTLET_BROKER_RACK:?Kubernetes has not given this pod the label topology.kubernetes.io/zone}"
    {{- end }}
    ordinal=${POD_NAME##*-}
    host=$POD_NAME.{{ include "martlet.host" . }}
    advertised=CLIENT://$host:9092,INTERNAL://$host:9093
    {{- with .Values.external }}
    {{- if eq .type "LoadBalancer" }}
    advertised+=,EXTERNAL://$POD_NAME.{{ .domain }}:9094
    {{- else if .type }}
    advertised+=,EXTERNAL://{{ with .domain }}$POD_NAME.{{ . }}{{ else }}$NODE_IP{{ end }}:$(({{ .firstNodePort }} + ordinal))
    {{- end }}
    {{- end }}

    cat > /tmp/client.properties <<END
    bootstrap.servers=$host:9093
    security.protocol={{ include "martlet.protocol" . }}
    schema.registry.url={{ include "martlet.scheme" . }}://$host:8081
    {{- if .Values.tls.secretName }}
    ssl.ca.location=/mnt/tls/ca.crt
    {{- end }}
    {{- if .Values.users.secretName }}
    sasl.mechanism=SCRAM-SHA-512
    sasl.username=$KAFKA_INTER_BROKER_USER
    sasl.password=${KAFKA_INTER_BROKER_PASSWORD//\\/\\\\}
    {{- end }}
    END

    exec martlet server --kafka-env --config /etc/martlet/server.properties --set "node.id=$ordinal" --set "advertised.listeners=$advertised"
