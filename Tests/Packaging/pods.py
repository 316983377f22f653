"""Runs a rendered pod as a container, with the command, environment, mounts and probes that a kubelet would use."""

import json
import os
import re
import subprocess
import uuid

import control_plane
from testkit.waiting import wait_until

NODE_ADDRESS = "192.0.2.1"


class Pod:
    def __init__(self, network, directory, spec, sources, *, name, service="none", zone=None, credentials=None):
        """`sources` has the data of the config maps and secrets, by name.

        `credentials` are the files of the service account, for a pod that mounts its token.
        """
        self.name = name
        self.host = f"{name}.{service}.default.svc"
        self.network, self.directory, self.sources = network, directory / self.name, sources
        self.spec = spec
        self.credentials = credentials
        (self.definition,) = self.spec["containers"]
        self.fields = {
            "metadata.name": self.name,
            "metadata.uid": str(uuid.uuid4()),
            "status.hostIP": NODE_ADDRESS,
            "metadata.labels['topology.kubernetes.io/zone']": zone,
        }

    def start(self):
        """Waits for the init containers, and starts the main one."""
        for definition in self.spec.get("initContainers", []):
            container = self.start_container(definition)
            assert container.wait() == 0, container.log()
        self.container = self.start_container(self.definition, f"--network-alias={self.host}")
        self.address = self.container.address

    def run(self, status=0):
        """Runs the pod of a job, which has to end with the status. Returns its log."""
        container = self.start_container(self.definition)
        assert container.wait() == status, container.log()
        return container.log()

    def start_container(self, definition, *options):
        environment = {}
        mounts = [self.mount(mount) for mount in definition["volumeMounts"]]
        if self.spec["automountServiceAccountToken"]:
            environment["KUBERNETES_SERVICE_HOST"] = control_plane.HOST
            environment["KUBERNETES_SERVICE_PORT"] = str(control_plane.PORT)
            folder = self.write_volume("service-account", self.credentials)
            mounts.append(f"--volume={folder}:/var/run/secrets/kubernetes.io/serviceaccount:ro")
        for variable in definition["env"]:
            environment[variable["name"]] = self.value(variable, environment)
        command = [expand(word, environment) for word in definition["command"]]
        security = self.spec["securityContext"]
        return self.network.start(
            f"--entrypoint={json.dumps(command)}",
            "--no-healthcheck",
            "--image-volume=ignore",
            f"--user={security['runAsUser']}",
            f"--group-add={security['fsGroup']}",
            "--cap-drop=ALL",
            "--read-only",
            "--read-only-tmpfs=false",
            *mounts,
            *options,
            hostname=self.name,
            environment=environment,
            image=definition["image"],
        )

    def value(self, variable, earlier):
        if "value" in variable:
            return expand(variable["value"], earlier)
        ((kind, source),) = variable["valueFrom"].items()
        return self.fields[source["fieldPath"]] if kind == "fieldRef" else self.sources[source["name"]][source["key"]]

    def mount(self, mount):
        volume = next((each for each in self.spec.get("volumes", []) if each["name"] == mount["name"]), None)
        folder = self.write_volume(mount["name"], self.files(volume))
        is_claim = volume is None
        if is_claim:
            (folder / "lost+found").mkdir(0o700, exist_ok=True)
        return f"--volume={folder}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}"

    def files(self, volume):
        """The files that the kubelet puts into a volume, by name."""
        match volume:
            case {"projected": {"sources": sources}}:
                return {name: text for source in sources for name, text in self.files(source).items()}
            case {"configMap": source} | {"secret": source}:
                data = self.sources[source.get("name") or source["secretName"]]
                return {item["path"]: data[item["key"]] for item in source["items"]} if "items" in source else data
        return {}

    def write_volume(self, name, files):
        folder = self.directory / name
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, 0, self.spec["securityContext"]["fsGroup"])
        folder.chmod(0o2775)
        for file, text in files.items():
            (folder / file).write_text(text)
        return folder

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


def expand(text, environment):
    """Replaces $(NAME) by the variable if there is one, and $$ by $."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda match: environment.get(match[1], match[0]) if match[1] else "$", text)


def start(pods, until="readinessProbe"):
    for pod in pods:
        pod.start()
    await_probe(pods, until)


def await_probe(pods, probe="readinessProbe"):
    wait_until(lambda: all(pod.passes(probe) for pod in pods))
