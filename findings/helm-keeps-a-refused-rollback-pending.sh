#!/usr/bin/env bash
# Helm 4.2.0: if a pre-rollback hook fails, the release stays in the state pending-rollback, and every later upgrade is refused.
#
# A failed pre-upgrade hook marks its revision as failed, so that the next upgrade can run. A rollback returns the hook's error without
# doing that. The way out is another rollback. Nothing runs pods here, so the hook fails by its timeout. A job that fails has the same effect.
#
# Seen on 2026-12-30, with Kubernetes 1.34.3:
#   after a failed pre-upgrade hook: failed
#   after a failed pre-rollback hook: pending-rollback
#   the next upgrade: Error: UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress
set -euo pipefail
place=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null; rm -rf "$place"' EXIT
cd "$place"
micromamba create -q -y -p "$place/tools" -c conda-forge kubernetes-helm=4.2.0 kubernetes-server=1.34.3 etcd
export PATH=$place/tools/bin:$PATH KUBECONFIG=$place/config KUBECACHEDIR=$place/cache

read -r client peer api < <(python3 -c 'import socket; print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in "123"]))')
etcd --listen-client-urls "http://127.0.0.1:$client" --advertise-client-urls "http://127.0.0.1:$client" --listen-peer-urls "http://127.0.0.1:$peer" &> etcd.log &
openssl genrsa -out account.key 2048
echo secret,admin,1,system:masters > tokens
kube-apiserver --etcd-servers "http://127.0.0.1:$client" --bind-address 127.0.0.1 --secure-port "$api" --advertise-address 192.0.2.1 --cert-dir certificates \
    --token-auth-file tokens --service-account-key-file account.key --service-account-signing-key-file account.key \
    --service-account-issuer https://test &> api.log &
install -m 600 /dev/stdin config <<END
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:$api", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: secret}}]
END
timeout 180 bash -c 'until kubectl get service kubernetes &> /dev/null; do sleep 1; done'

mkdir -p chart/templates
echo '{apiVersion: v2, name: example, version: 1.0.0}' > chart/Chart.yaml
cat > chart/templates/hook.yaml <<'END'
apiVersion: batch/v1
kind: Job
metadata:
  name: check
  annotations: {helm.sh/hook: "pre-upgrade,pre-rollback"}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: check, image: check}]
END
state() { helm status example | sed -n 's/^STATUS: //p'; }

helm install example ./chart > /dev/null
helm upgrade example ./chart --timeout 5s &> /dev/null || true
upgraded=$(state)
helm rollback example 1 --timeout 5s &> /dev/null || true
rolled_back=$(state)
next=$(helm upgrade example ./chart --no-hooks 2>&1 || true)

printf '%s\n' "after a failed pre-upgrade hook: $upgraded" "after a failed pre-rollback hook: $rolled_back" "the next upgrade: $next"
[[ $upgraded == failed && $rolled_back == pending-rollback && $next == *'is in progress' ]] || { echo "Helm behaves differently now" >&2; exit 1; }
