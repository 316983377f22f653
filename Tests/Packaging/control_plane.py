"""Kubernetes' own API server in a container. It stores, validates and authorizes, but nothing runs its pods."""

import base64
import json
import os
import shutil
import subprocess

from containers import run
from testkit.certificates import Identity
from testkit.programs import need_program
from testkit.waiting import wait_until

HOST = "kubernetes"
PORT = 6443


def need_kubernetes_program(name):
    """The program in KUBERNETES_HOME, where `make` installs it, or else the one in PATH."""
    home = os.environ.get("KUBERNETES_HOME")
    return (home and shutil.which(name, path=f"{home}/bin")) or need_program(name)


class ControlPlane:
    def __init__(self, network, etcd_image, directory):
        server = need_kubernetes_program("kube-apiserver")
        self.authority = Identity(directory)
        own = self.authority.issue("CN=kubernetes", HOST)
        tokens = self.authority.write(b"secret,admin,1,system:masters\n")
        network.start(
            hostname="kubernetes-etcd",
            image=etcd_image,
            command=[
                "etcd",
                "--listen-client-urls=http://0.0.0.0:2379",
                "--advertise-client-urls=http://kubernetes-etcd:2379",
            ],
        ).await_log("client")
        container = network.start(
            f"--volume={server}:/kube-apiserver:ro",
            f"--volume={own.file}:/own.pem:ro",
            f"--volume={tokens}:/tokens:ro",
            "--no-healthcheck",
            hostname=HOST,
            image=etcd_image,
            command=[
                "/kube-apiserver",
                "--etcd-servers=http://kubernetes-etcd:2379",
                "--tls-cert-file=/own.pem",
                "--tls-private-key-file=/own.pem",
                "--token-auth-file=/tokens",
                "--authorization-mode=RBAC",
                "--service-account-key-file=/own.pem",
                "--service-account-signing-key-file=/own.pem",
                f"--service-account-issuer=https://{HOST}",
                "--service-cluster-ip-range=10.96.0.0/24",
            ],
        )
        cluster = {
            "server": f"https://{container.address}:{PORT}",
            "tls-server-name": HOST,
            "certificate-authority": str(self.authority.chain_file),
        }
        configuration = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": "secret"}}],
        }
        self.environment = os.environ | {
            "KUBECONFIG": str(self.authority.write(json.dumps(configuration).encode())),
            "KUBECACHEDIR": str(directory / "kubectl-cache"),
            "NO_PROXY": "*",
        }
        wait_until(lambda: self.accepts("get service kubernetes"), 180, interval=1)

    def accepts(self, words):
        command = [need_kubernetes_program("kubectl"), *words.split()]
        return subprocess.run(command, env=self.environment, capture_output=True).returncode == 0

    def kubectl(self, words, **options):
        return run(need_kubernetes_program("kubectl"), *words.split(), env=self.environment, **options)

    def apply(self, manifests, **options):
        listed = {"apiVersion": "v1", "kind": "List", "items": list(manifests)}
        return self.kubectl("apply --filename=-", input=json.dumps(listed), **options)

    def secrets(self):
        """The data of all secrets, by name."""
        return {
            secret["metadata"]["name"]: {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
            for secret in json.loads(self.kubectl("get secrets --output=json"))["items"]
        }

    def credentials(self, account):
        """The files that a pod with this service account gets."""
        return {
            "token": self.kubectl(f"create token {account}"),
            "ca.crt": self.authority.chain_pem.decode(),
            "namespace": "default",
        }
