"""A cluster was recovered into a new etcd, and a broker returns with the former one."""

import shutil
import signal
import subprocess

import pytest

from testkit import brokers, clusters
from testkit.cli import call, run
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

IDENTITY_STATUS = 3


def require_login(etcd):
    """Each etcd then refuses the tokens of the other."""
    etcdctl = [shutil.which("etcdctl", path=clusters.etcd_path()), "--endpoints", etcd.url]
    with etcd:
        wait_until(etcd.is_healthy)
        for command in ("user add root:secret", "auth enable"):
            subprocess.run([*etcdctl, *command.split()], check=True)


@pytest.mark.parametrize("reaches_the_new_etcd", [True, False])
def test_a_running_broker_of_the_former_etcd_stops_for_good(tmp_path, reaches_the_new_etcd):
    def store(*members):
        return f"etcd://{','.join(member.url.removeprefix('http://') for member in members)}/tested"

    def create_topic(name):
        create = ["topic", "create", name, "--if-not-exists"]
        wait_until(lambda: run(survivor, *create).returncode == 0, 120)

    cluster = clusters.Cluster(tmp_path, {"default.replication.factor": 1, "min.insync.replicas": 1}, size=2)
    survivor, replaced = cluster.brokers
    former = cluster.etcd
    new = clusters.Etcd(tmp_path / "new")
    survivor.settings["martlet.metadata.store"] = store(former, new)
    replaced.settings["martlet.metadata.store"] = store(former, new) if reaches_the_new_etcd else store(former)
    password = tmp_path / "password"
    password.write_text("secret")
    for broker in cluster.brokers:
        broker.settings |= {"martlet.metadata.store.user": "root", "martlet.metadata.store.password.file": password}
    for etcd in (former, new):
        require_login(etcd)
    with cluster:
        create_topic("before")
        replaced.suspend()
        cluster.await_fence(replaced)
        former.__exit__()
        with new:
            wait_until(lambda: run(survivor, "cluster", "recover", "--from", "1").returncode == 0, 120)
            create_topic("after")
            # Without a successor, the returning broker could also join the recovered cluster.
            settings = {"martlet.metadata.store": new.store, "martlet.log.dirs.accept.lost": "true"}
            with brokers.Martlet(tmp_path / "successor", replaced.settings | settings) as successor:
                former.__enter__()
                wait_until(lambda: "it is fenced" in survivor.log_text())
                replaced.process.send_signal(signal.SIGCONT)
                assert replaced.process.wait(120) == IDENTITY_STATUS
                assert successor.process.poll() is None
                successor.stop()

        # Now only the former etcd responds, and neither broker may use it.
        with pytest.raises(brokers.StartFailed, match="a recovery has replaced"):
            replaced.start()
        assert replaced.process.wait(60) == IDENTITY_STATUS
        with new:
            create_topic("last")
            assert {"before", "after", "last"} <= set(call(survivor, "topic", "list").split())
