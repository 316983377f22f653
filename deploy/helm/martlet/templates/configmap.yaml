apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "martlet.name" . }}
  labels: {{ include "martlet.labels" (list . "broker") }}
data:
  server.properties: |
    {{- $defaults := include "martlet.defaultSettings" . | fromYaml }}
    {{- $hosts := include "martlet.consoleHosts" . }}
    {{- range $key, $value := mergeOverwrite $defaults .Values.config (dict "martlet.console.hosts" $hosts) (include "martlet.fixedSettings" . | fromYaml) }}
    {{ $key }}={{ include "martlet.settingValue" (list $key $value) }}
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
    if [[ $NODE_IP == *:* ]]; then NODE_IP="[$NODE_IP]"; fi
    advertised+=,EXTERNAL://{{ with .domain }}$POD_NAME.{{ . }}{{ else }}$NODE_IP{{ end }}:$(({{ .firstNodePort }} + ordinal))
    {{- end }}
    {{- end }}

    # The names of pods are not in server.properties, where a new number of replicas would restart all of them.
    console_hosts={{ squote $hosts }}${MARTLET_CONSOLE_HOSTS:+,$MARTLET_CONSOLE_HOSTS}
    full_host=$host.{{ include "martlet.clusterDomain" . }}
    console_hosts+=,$POD_NAME,$POD_NAME.{{ include "martlet.name" . }},${host%.svc},$host,$full_host,$full_host.
    {{- with .Values.external.domain }}
    console_hosts+=,$POD_NAME.{{ . }}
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

    exec martlet server --kafka-env --config /etc/martlet/server.properties --set "node.id=$ordinal" --set "advertised.listeners=$advertised" \
        --set "martlet.console.hosts=$console_hosts"
  {{- if .Values.restoring }}

  restore.sh: |
    exec martlet remote restore {{ get .Values.config "martlet.remote.url" | squote }} --brokers {{ until (int .Values.replicas) | join "," }} \
        --kafka-env --config /etc/martlet/server.properties --set node.id=0 "$@"
  {{- end }}
