"""The commands of docs/operate/BACKUP.md, and the offline recovery of a cluster."""

import os
import re
import shutil
import stat
import subprocess

import pytest

from testkit import brokers, mirrors
from testkit.cli import call, martlet
from testkit.clusters import Cluster, etcd_path, stopped_etcd
from testkit.pages import shell_blocks
from testkit.paths import BINARY
from testkit.raw import producer_id
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


def blocks(heading):
    """The commands in a section of the page, by blocks."""
    return shell_blocks("docs/operate/BACKUP.md", f"\n## {heading}\n")


class Machine:
    """The machine of a broker: the paths of the package are in the broker's folder, and the test is its service
    manager.
    """

    def __init__(self, broker, etcd=None):
        self.broker = broker
        self.backups = broker.directory / "backups"
        self.config = broker.directory / "server.properties"
        settings = {"listeners": f"PLAINTEXT://{broker.address}", "log.dirs": broker.data, **broker.settings}
        self.config.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        self.environment = brokers.broker_environment()
        if etcd:
            self.environment |= {"PATH": etcd_path(), "ETCDCTL_ENDPOINTS": etcd.store.split("/")[2]}
        self.environment["PATH"] = f"{BINARY.parent}{os.pathsep}{self.environment['PATH']}"

    def attempt(self, line):
        for path, place in {
            "/var/lib/martlet": self.broker.data,
            "/var/backups/martlet": self.backups,
            "/martlet/orders/": "/martlet/tested/",
            "/etc/martlet/server.properties": self.config,
            "$(hostname)": self.broker.directory.name,
        }.items():
            line = line.replace(path, str(place))
        assert not re.search(r" /(var|etc)/", line.replace(str(self.broker.directory), "")), line
        return subprocess.run(["bash", "-c", line], text=True, capture_output=True, timeout=200, env=self.environment)

    def run(self, block):
        """What the commands print."""
        printed = ""
        for line in block.replace("&&\n", "&&").splitlines():
            if line == "systemctl start martlet":
                self.broker.start()
            elif line == "systemctl stop martlet":
                assert self.broker.process.poll() is not None or self.broker.stop() == 0
            else:
                done = self.attempt(line)
                assert done.returncode == 0, f"{line}\n{done.stdout}\n{done.stderr}"
                printed += done.stdout
        return printed


def produce(broker, numbers):
    done = martlet("produce", "orders", broker=broker, timeout=200, input="".join(f"{number}\n" for number in numbers))
    assert done.returncode == 0, done.stderr


def consumed(broker):
    return [int(line) for line in call(broker, "consume", "orders", "--from", "beginning", "--until-end").split()]


def export(machines):
    """Steps 2 and 3."""
    for machine in machines:
        machine.run(blocks("Recover a cluster offline")[0])
    for machine in machines[1:]:
        for file in machine.backups.glob("*.export"):
            shutil.copy(file, machines[0].backups)


def recover(machines):
    """Steps 4 and 5; what the plan says."""
    _, recovery, start = blocks("Recover a cluster offline")
    plan = machines[0].run(recovery)
    print(plan)
    assert "nothing to recover" in machines[0].run(recovery)
    for machine in machines:
        machine.run(start)
    return plan


def test_one_broker_is_restored(make_broker):
    broker = make_broker().start()
    machine = Machine(broker)
    produce(broker, range(100))
    machine.run(*blocks("Back up a broker"))
    produce(broker, range(100, 200))
    call(broker, "topic", "create", "later")
    used = producer_id(broker)
    assert "no damage" in machine.run(*blocks("Restore one broker"))
    assert producer_id(broker) > used
    assert consumed(broker) == list(range(100))
    assert "later" not in call(broker, "topic", "list")


def test_a_restore_without_its_archive_deletes_nothing(make_broker):
    broker = make_broker().start()
    produce(broker, range(100))
    assert broker.stop() == 0
    (restore,) = blocks("Restore one broker")
    pasted = "\n".join(line for line in restore.splitlines() if not line.startswith("systemctl"))
    assert "No such file" in Machine(broker).attempt(pasted).stderr
    assert consumed(broker.start()) == list(range(100))


def test_an_archive_is_not_restored_under_other_settings(make_broker):
    broker = make_broker(settings={"log.retention.ms": -1}).start()
    machine = Machine(broker)
    machine.run(*blocks("Back up a broker"))
    machine.config.write_text(machine.config.read_text().replace("log.retention.ms=-1\n", ""))
    with pytest.raises(AssertionError, match="< log.retention.ms=-1"):
        machine.run(*blocks("Restore one broker"))


@pytest.mark.parametrize("loss", ["empty", pytest.param("snapshot", marks=pytest.mark.nightly)])
def test_a_cluster_is_recovered_when_no_broker_runs(tmp_path, loss):
    with Cluster(tmp_path) as cluster:
        machines = [Machine(broker, cluster.etcd) for broker in cluster.brokers]
        first, second, third = cluster.brokers
        if loss == "snapshot":
            with stopped_etcd(cluster) as data:
                shutil.copytree(data, tmp_path / "snapshot")
        cluster.call("topic", "create", "orders")
        produce(cluster, range(100))
        # A broker stores what it knows of the metadata a moment later: the copy first, and then the newest entry.
        copy, entry = second.data / "metadata-copy", second.data / "metadata-entry-checkpoint"
        wait_until(lambda: b"orders" in copy.read_bytes() and entry.stat().st_mtime_ns >= copy.stat().st_mtime_ns)
        assert "in use" in machines[0].attempt(blocks("Recover a cluster offline")[0].splitlines()[-1]).stderr
        assert first.stop() == 0
        produce(second, range(100, 200))
        used = max(producer_id(second), producer_id(third))
        with stopped_etcd(cluster) as data:
            second.kill()
            third.kill()
            shutil.rmtree(data)
            if loss == "snapshot":
                shutil.move(tmp_path / "snapshot", data)
        if loss == "snapshot":
            with pytest.raises(brokers.StartFailed, match="martlet cluster export"):
                second.start()

        export(machines)
        files = [*machines[0].backups.glob("*.export"), *(broker.data / "metadata-copy" for broker in cluster.brokers)]
        assert [stat.S_IMODE(file.stat().st_mode) for file in files] == [0o600] * 6
        refused = machines[0].attempt(
            "martlet cluster recover /var/backups/martlet/broker-[12].export --config /etc/martlet/server.properties"
        )
        assert refused.returncode == 1 and "--accept-missing 3" in refused.stderr
        assert "Revoked permissions and old passwords may return" in recover(machines)

        produce(cluster, range(200, 300))
        cluster.heal()
        assert consumed(cluster) == list(range(300))
        assert producer_id(first) > used


@pytest.mark.nightly
def test_a_cluster_is_restored_from_backups_of_one_broker_after_the_other(tmp_path):
    if not shutil.which("etcdctl", path=etcd_path()):
        pytest.skip("there is no etcdctl, neither in SERVERS_HOME nor in PATH")
    with Cluster(tmp_path) as cluster:
        machines = [Machine(broker, cluster.etcd) for broker in cluster.brokers]
        cluster.call("topic", "create", "orders")
        for index, machine in enumerate(machines):
            produce(cluster, range(index * 100, index * 100 + 100))
            machine.run(*blocks("Back up a broker"))
            cluster.heal()
        machines[0].run(*blocks("Back up a cluster"))
        produce(cluster, [-1])

        unpack, delete = blocks("Restore a cluster")
        for machine in machines:
            machine.run(unpack)
        machines[0].run(delete)
        export(machines)
        # The newest archive is of a broker that had left the in-sync replicas when it stopped.
        assert "does not have in sync:\n  orders-0\n" in recover(machines)
        cluster.heal()
        assert consumed(cluster) == list(range(300))


@pytest.mark.nightly
def test_brokers_without_copies_are_recovered_with_the_snapshot_of_etcd(tmp_path):
    with Cluster(tmp_path) as cluster:
        machines = [Machine(broker, cluster.etcd) for broker in cluster.brokers]
        cluster.call("topic", "create", "orders")
        with stopped_etcd(cluster) as data:
            shutil.copytree(data, tmp_path / "snapshot")
        cluster.call("topic", "create", "later")
        # A broker may not have reached the restarted etcd yet.
        wait_until(lambda: all((broker.data / "later-0").exists() for broker in cluster.brokers))
        produce(cluster, range(100))
        for broker in cluster.brokers:
            assert broker.stop() == 0
            (broker.data / "metadata-copy").unlink()
        with stopped_etcd(cluster) as data:
            shutil.rmtree(data)
            shutil.move(tmp_path / "snapshot", data)
        export(machines)
        command = blocks("Recover a cluster offline")[1].splitlines()[-1]
        assert "--accept-missing 1,2,3" in machines[0].attempt(command).stderr
        assert "--from etcd" in machines[0].attempt(f"{command} --accept-missing 1,2,3").stderr
        assert "later-0 on broker 1" in machines[0].run(f"{command} --accept-missing 1,2,3 --from etcd")
        cluster.start(cluster.brokers)
        assert consumed(cluster) == list(range(100))


@pytest.mark.nightly
def test_diverging_copies_need_a_choice_and_the_plan_says_what_returns(tmp_path):
    with Cluster(tmp_path) as cluster:
        machines = [Machine(broker, cluster.etcd) for broker in cluster.brokers]
        first, second, third = cluster.brokers
        cluster.call("topic", "create", "orders")
        machines[0].run(f"echo a-long-password | martlet user create eve --bootstrap {first.address}")
        assert third.stop() == 0
        with stopped_etcd(cluster) as data:
            shutil.copytree(data, tmp_path / "snapshot")
        call(first, "user", "delete", "eve")
        # The second broker may not have reached the restarted etcd yet, and its copy is the one to recover from.
        wait_until(lambda: not mirrors.call(second, "DescribeUserScramCredentials", 0, users=None)["results"])
        produce(first, range(100))
        assert first.stop() == 0 and second.stop() == 0
        with stopped_etcd(cluster) as data:
            shutil.rmtree(data)
            shutil.move(tmp_path / "snapshot", data)
        # This broker cannot notice the loss.
        third.start()
        export(machines)

        command = blocks("Recover a cluster offline")[1].splitlines()[-1]
        refused = machines[0].attempt(command)
        assert refused.returncode == 1 and "diverging" in refused.stdout and "--from NODE" in refused.stderr
        assert "the user eve returns" in machines[0].run(f"{command} --from 3 --dry-run")
        print(machines[0].run(f"{command} --from 2"))
        cluster.start(cluster.brokers)
        assert "eve" not in call(third, "user", "list")
        assert consumed(cluster) == list(range(100))
