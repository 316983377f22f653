# Checks that all brokers run, and that a topic can be created, written and read.
#
# REPLICAS  the number of brokers
# TOPIC     a name that no topic has
set -euo pipefail
connection=(--command-config /tmp/client.properties)

martlet cluster brokers "${connection[@]}"
running=$(martlet cluster brokers --json "${connection[@]}" | grep -c '"fenced":false')
if ((running < REPLICAS)); then
    echo "Only $running of $REPLICAS brokers run." >&2
    exit 1
fi

martlet topic create "$TOPIC" "${connection[@]}"
trap 'martlet topic delete "$TOPIC" --yes "${connection[@]}"' EXIT
echo hello | martlet produce "$TOPIC" "${connection[@]}"
received=$(martlet consume "$TOPIC" --from beginning --until-end "${connection[@]}")
if [[ $received != hello ]]; then
    echo "The record hello was written, but this was read: $received" >&2
    exit 1
fi
echo "A record was written and read."
