# Waits for the brokers, and applies the declarations. The arguments are options of `martlet apply`.
#
# REPLICAS  the number of brokers
set -eu
connection=(--command-config /tmp/client.properties)

until martlet cluster brokers "${connection[@]}" > /dev/null; do
    echo "Waiting for the brokers: none responds yet."
    sleep 2
done

# New topics should be spread over all brokers. But one that stays down must not keep a permission from being revoked.
deadline=$((SECONDS + 120))
while ((SECONDS < deadline)); do
    running=$(martlet cluster brokers --json "${connection[@]}" | grep -c '"fenced":false' || true)
    if ((running >= REPLICAS)); then break; fi
    echo "Waiting for the brokers: $running of $REPLICAS run."
    sleep 2
done

exec martlet apply /mnt/declarations/declarations.yaml "${connection[@]}" "$@"
