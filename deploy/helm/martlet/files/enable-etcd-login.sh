# Waits until the chart's etcd accepts the password of root. If etcd has no logins yet, it creates root and turns them on.
# Several pods may run this at once, and it may be interrupted after any step.
#
# ETCD_HOSTS  the names of etcd's members, separated by commas
set -eu
password=$(head -n 1 /mnt/etcd-user/password)
if [[ -z $password ]]; then
    echo "The secret has an empty password for etcd." >&2
    exit 1
fi
password=${password//\\/\\\\}
password=${password//\"/\\\"}
login="{\"name\":\"root\",\"password\":\"$password\"}"

# Takes a member, a path below /v3/auth, and the request. Prints the response, or the reason why there is none.
post() {
    curl --silent --show-error --noproxy '*' --max-time 10 --cacert /mnt/etcd-ca/ca.crt --cert /mnt/etcd-certificate/tls.crt \
        --key /mnt/etcd-certificate/tls.key --data-binary @- "https://$1:2379/v3/auth/$2" <<< "$3" 2>&1 || true
}

while true; do
    for member in ${ETCD_HOSTS//,/ }; do
        response=$(post "$member" authenticate "$login")
        case $response in
            *'"token"'*)
                echo "etcd asks for a login, and accepts the password."
                exit 0
                ;;
            *'authentication failed'*)
                echo "etcd refuses the password: the secret is not the one with which its volumes were set up." >&2
                exit 1
                ;;
            *'authentication is not enabled'*)
                # A step fails if another pod has taken it already. The next login shows whether all were taken.
                echo "Creating root: $(post "$member" user/add "$login")"
                echo "Granting its role: $(post "$member" user/grant '{"user":"root","role":"root"}')"
                echo "Turning logins on: $(post "$member" enable '{}')"
                ;;
            *)
                echo "Waiting for $member: $response"
                ;;
        esac
        sleep 1
    done
done
