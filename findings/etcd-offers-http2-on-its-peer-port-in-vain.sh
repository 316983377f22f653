#!/usr/bin/env bash
# etcd 3.4.16: with TLS, the peer port agrees to HTTP/2 in the handshake, but serves its paths only over HTTP/1.1.
#
# curl prefers HTTP/2. So `curl https://HOST:2380/version`, the usual test of the firewall and the certificates between members,
# fails although both are right. The client port responds to the same request. By hand, 3.4.23 and 3.6.16 failed too.
#
# Seen on 2027-01-01, with curl 7.88.1:
#   the peer port agrees to: h2
#   client port, --http2: served
#   peer port, --http1.1: served
#   peer port, --http2: not served
set -euo pipefail
place=$(mktemp -d)
trap 'kill $(jobs -p) 2> /dev/null; wait; rm -rf "$place"' EXIT
micromamba create -q -y -p "$place/etcd" -c conda-forge etcd=3.4.16
cd "$place"
free_port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }
client=https://127.0.0.1:$(free_port)
peer=https://127.0.0.1:$(free_port)
openssl req -x509 -newkey rsa:2048 -nodes -subj /O=etcd -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out certificate.pem 2> /dev/null
etcd/bin/etcd --listen-client-urls "$client" --advertise-client-urls "$client" --listen-peer-urls "$peer" \
    --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" --cert-file certificate.pem --key-file key.pem \
    --peer-cert-file certificate.pem --peer-key-file key.pem > etcd.log 2>&1 &

outcome() {
    if curl --silent --noproxy '*' --max-time 20 --cacert certificate.pem "$@" | grep -q etcdserver; then echo served; else echo not served; fi
}
test "$(outcome --retry 5 --retry-connrefused "$client/version")" = served
{
    echo "the peer port agrees to: $(openssl s_client -alpn h2,http/1.1 -connect "${peer#https://}" < /dev/null 2>&1 | sed -n 's/^ALPN protocol: //p')"
    echo "client port, --http2: $(outcome --http2 "$client/version")"
    echo "peer port, --http1.1: $(outcome --http1.1 "$peer/version")"
    echo "peer port, --http2: $(outcome --http2 "$peer/version")"
} | tee seen.txt
if [ "$(sed 's/.*: //' seen.txt | paste -sd,)" != "h2,served,served,not served" ]; then
    echo "etcd behaves differently now" >&2
    exit 1
fi
