"""Runs a rendered pod as a container, with the command, environment, mounts and probes that a kubelet would use."""

import json
import os
import re
import subprocess

from testkit.waiting import wait_until

NODE_ADDRESS = "192.0.2.1"


class Pod:
    def __init__(self, network, directory, spec, sources, *, name, service, zone):
        """`sources` has the data of the config maps and secrets, by name."""
        self.name = name
        self.host = f"{name}.{service}.default.svc"
        self.network, self.directory, self.sources = network, directory / self.name, sources
        self.spec = spec
        (self.definition,) = self.spec["containers"]
        self.fields = {
            "metadata.name": self.name,
            "status.hostIP": NODE_ADDRESS,
            "metadata.labels['topology.kubernetes.io/zone']": zone,
        }

    def start(self):
        environment = {variable["name"]: self.value(variable) for variable in self.definition["env"]}
        command = [
            re.sub(r"\$\((\w+)\)", lambda match: environment[match[1]], word) for word in self.definition["command"]
        ]
        security = self.spec["securityContext"]
        self.container = self.network.start(
            f"--entrypoint={json.dumps(command)}",
            f"--network-alias={self.host}",
            "--no-healthcheck",
            "--image-volume=ignore",
            f"--user={security['runAsUser']}",
            f"--group-add={security['fsGroup']}",
            "--cap-drop=ALL",
            "--read-only",
            "--read-only-tmpfs=false",
            *map(self.mount, self.definition["volumeMounts"]),
            hostname=self.name,
            environment=environment,
            image=self.definition["image"],
        )
        self.address = self.container.address

    def value(self, variable):
        if "value" in variable:
            return variable["value"]
        ((kind, source),) = variable["valueFrom"].items()
        return self.fields[source["fieldPath"]] if kind == "fieldRef" else self.sources[source["name"]][source["key"]]

    def mount(self, mount):
        folder = self.directory / mount["name"]
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, 0, self.spec["securityContext"]["fsGroup"])
        folder.chmod(0o2775)
        match next((volume for volume in self.spec.get("volumes", []) if volume["name"] == mount["name"]), "claim"):
            case {"configMap": {"name": source}} | {"secret": {"secretName": source}}:
                for name, text in self.sources[source].items():
                    (folder / name).write_text(text)
            case "claim":
                (folder / "lost+found").mkdir(0o700, exist_ok=True)
        return f"--volume={folder}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}"

    def passes(self, probe):
        url = "{scheme}://{0}:{port}{path}".format(self.address, **self.definition[probe]["httpGet"])
        return (
            subprocess.run(
                ["curl", "--fail", "--insecure", "--noproxy", "*", "--max-time", "30", url], capture_output=True
            ).returncode
            == 0
        )

    def martlet(self, words, **options):
        return self.container.exec("martlet", *words.split(), **options)


def start(pods, until="readinessProbe"):
    for pod in pods:
        pod.start()
    await_probe(pods, until)


def await_probe(pods, probe="readinessProbe"):
    wait_until(lambda: all(pod.passes(probe) for pod in pods))
