"""Machines that boot systemd and have Martlet's package, and an operator's workstation from which they are set up.

Each machine is a container of systemd-nspawn in a network namespace. Its disk is an overlay on this machine's root.
The workstation's `ssh` and `scp` are small scripts that enter those containers.
"""

import contextlib
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from testkit.networks import Network, run
from testkit.paths import BINARY, ROOT
from testkit.waiting import wait_until

HOSTS = [f"m{number}.example" for number in range(1, 6)]
SYSTEM_PATH = "/usr/local/bin:/usr/sbin:/usr/bin"
SSH = f"""#!/bin/bash
pid=$(cat "$MACHINES/${{1#root@}}.pid") || exit 255
shift
exec nsenter --target "$pid" --all env -i HOME=/root PATH={SYSTEM_PATH} bash -c "cd; $*"
"""
SCP = """#!/bin/bash
set -o pipefail
if [ "$1" = -r ]; then tar -C "$(dirname "$2")" -c "$(basename "$2")" | ssh "${3%:}" tar -x
else ssh "${1%%:*}" tar -c "${1#*:}" | tar -C "$2" -x; fi
"""


def control_group_roots():
    """The hierarchies in which systemd keeps track of processes."""
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    return [Path(path) for _, path, kind, options, *_ in mounts if kind == "cgroup2" or "name=systemd" in options]


class SystemdMachine:
    def __init__(self, host, namespace, folder):
        self.host = host
        self.namespace = namespace
        self.folder = folder
        self.disk = folder / host
        self.root = self.disk / "root"
        self.pid_file = folder / f"{host}.pid"
        self.control_groups = [root / namespace.name for root in control_group_roots()]
        self.process = None

    def create(self):
        """Gives it a new disk with the package, and boots it."""
        for name in ("upper", "work", "root"):
            (self.disk / name).mkdir(parents=True)
        layers = f"lowerdir=/,upperdir={self.disk}/upper,workdir={self.disk}/work"
        run("mount", "-t", "overlay", "overlay", "-o", layers, self.root)
        for pattern in ("etc/systemd/system", "etc/rc?.d", "etc/martlet*", "var/lib/martlet*"):
            for path in self.root.glob(pattern):
                shutil.rmtree(path)
        (self.root / "etc/systemd/system").mkdir()
        (self.root / "etc/martlet").mkdir()
        (self.root / "etc/fstab").write_text("")
        shutil.copy(self.folder / "hosts", self.root / "etc/hosts")
        shutil.copy(ROOT / "packaging/server.properties", self.root / "etc/martlet")
        shutil.copy(ROOT / "packaging/debian/postinst", self.root / "root")
        for unit in (ROOT / "packaging").glob("*.service"):
            shutil.copy(unit, self.root / "usr/lib/systemd/system")
        run("chroot", self.root, "sh", "/root/postinst", "configure")
        self.boot()

    def boot(self):
        for group in self.control_groups:
            group.mkdir()
        enter_groups = "".join(f"echo $$ > {group}/cgroup.procs; " for group in self.control_groups)
        command = ["sh", "-ec", f'{enter_groups}exec "$@"', "sh", "systemd-nspawn", "--boot", "--keep-unit"]
        command += ["--register=no", "--link-journal=no", "--console=pipe", "--resolv-conf=off"]
        command += [f"--directory={self.root}", f"--machine={self.namespace.name}", f"--hostname={self.host}"]
        command += [f"--network-namespace-path=/run/netns/{self.namespace.name}"]
        command += [f"--bind-ro={BINARY.resolve()}:/usr/bin/martlet"]
        if servers := os.environ.get("SERVERS_HOME"):
            command.append(f"--bind-ro={servers}/etcd:/usr/local/bin/etcd")
        log = self.disk / "console.log"
        with open(log, "w") as output:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.pid_file.write_text(wait_until(self.init_pid, what=log.read_text))
        wait_until(lambda: self.output("systemctl", "is-active", "basic.target") == "active", what=log.read_text)

    def init_pid(self):
        command = ["pgrep", "--parent", str(self.process.pid), "--exact", "systemd"]
        return subprocess.run(command, text=True, capture_output=True).stdout.strip()

    def output(self, *command):
        command = ["nsenter", "--target", self.pid_file.read_text(), "--all", *command]
        return subprocess.run(command, text=True, capture_output=True, timeout=60).stdout.strip()

    def kill(self):
        """Ends all its processes at once, after saving their log."""
        if self.pid_file.exists():
            with open(self.folder / f"{self.host}.log", "a") as log:
                print(self.output("journalctl", "--boot", "--unit=martlet*"), file=log)
            os.kill(int(self.pid_file.read_text()), signal.SIGKILL)
            self.pid_file.unlink()
        elif self.process:
            self.process.terminate()
        if self.process:
            self.process.wait(60)
        for group in self.control_groups:
            for path, _, _ in os.walk(group, topdown=False):
                os.rmdir(path)

    def destroy(self):
        self.kill()
        if self.disk.exists():
            run("umount", self.root)
            shutil.rmtree(self.disk)


class Workstation:
    """It knows all HOSTS by name. `machines` has them, and the first three are booted."""

    def __init__(self, folder):
        self.folder = folder
        self.home = folder / "home"
        self.environment = {
            "PATH": f"{folder}/bin:{SYSTEM_PATH}",
            "HOME": str(self.home),
            "MACHINES": str(folder),
        }
        # Runs what follows it with the names of the machines.
        self.prefix = ["unshare", "--mount", "sh", "-ec", f'mount --bind {folder}/hosts /etc/hosts; exec "$@"', "sh"]

    def __enter__(self):
        if os.geteuid() != 0 or not shutil.which("systemd-nspawn"):
            pytest.skip("this needs root and systemd-nspawn")
        with contextlib.ExitStack() as stack:
            self.network = stack.enter_context(Network())
            self.machines = {host: SystemdMachine(host, self.network.machine(), self.folder) for host in HOSTS}
            self.write_files()
            for machine in self.machines.values():
                stack.callback(machine.destroy)
            for host in HOSTS[:3]:
                self.machines[host].create()
            self.clean_up = stack.pop_all()
        return self

    def __exit__(self, *_):
        self.clean_up.close()

    def write_files(self):
        names = [f"{machine.namespace.address} {host}\n" for host, machine in self.machines.items()]
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(names))
        self.home.mkdir()
        programs = self.folder / "bin"
        programs.mkdir()
        (programs / "martlet").symlink_to(BINARY)
        for name, text in (("ssh", SSH), ("scp", SCP)):
            (programs / name).write_text(text)
            (programs / name).chmod(0o755)

    def attempt(self, script):
        """Runs commands until one fails. The result's `stdout` has the errors too."""
        command = [*self.prefix, "bash", "-euo", "pipefail", "-c", script]
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        return subprocess.run(command, cwd=self.home, env=self.environment, text=True, timeout=900, **streams)

    def run(self, script):
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def refusal(self, script, status=1):
        done = self.attempt(script)
        assert done.returncode == status, f"{script}\n{done.stdout}"
        return done.stdout
