"""The commands of PRODUCTION.md and RECOVERY.md, on machines with systemd, while a producer and a consumer run."""

import json
import subprocess
import sys
from collections import Counter

import pytest

from testkit import object_stores
from testkit.pages import shell_blocks
from testkit.paths import TESTS
from testkit.selection import need
from testkit.systemd_machines import HOSTS, Workstation
from testkit.waiting import wait_until

# With the method "signal", a timeout still removes the containers.
pytestmark = [pytest.mark.martlet, pytest.mark.nightly, pytest.mark.timeout(1800, method="signal")]

M1, M2, M3, M4, M5 = HOSTS
FIRST_HOSTS = [M1, M2, M3]
INIT = f"martlet cluster init production {M1} {M2} {M3}"
FINISH = "martlet cluster finish production"
RESET = "martlet etcd reset production"
# Without a terminal, the option takes the place of the operator's answer.
CONFIRMED_RESET = f"{RESET} --yes"
# This systemctl gives the member of etcd its data, which waits in /late, just before it stops the member.
SYSTEMCTL_WITH_LATE_DATA = """#!/bin/sh
if [ "$*" = "stop martlet-etcd" ] && [ -d /late ]; then mv -T /late /var/lib/martlet-etcd; fi
exec /usr/bin/systemctl "$@"
"""


def documented(page, heading):
    blocks = shell_blocks(f"docs/operate/{page}.md", f"\n## {heading}\n")
    assert blocks
    return [block.replace(RESET, CONFIRMED_RESET) for block in blocks]


def install(host, options=""):
    return f"scp -r production/{host} root@{host}:; ssh root@{host} martlet machine install {host} {options}"


class Load:
    def __init__(self, workstation, first):
        self.log = workstation.folder / f"load-{first}.log"
        settings = workstation.home / "production/librdkafka.properties"
        command = [*workstation.prefix, sys.executable, "-m", "testkit.numbered_load", settings, str(first)]
        with open(self.log, "w") as output:
            self.process = subprocess.Popen(command, cwd=TESTS, stdout=output)

    def numbers(self, event):
        complete_lines = self.log.read_text().split("\n")[:-1]
        return {int(line.split()[1]) for line in complete_lines if line.startswith(event)}

    def wait_for_progress(self):
        """Waits until the next numbers are acknowledged without a gap, so all partitions take writes."""
        newest = max(wait_until(lambda: self.numbers("acknowledged"), 120))
        following = set(range(newest, newest + 100))
        wait_until(lambda: following <= self.numbers("acknowledged"), 120, what="writes", interval=0.3)

    def stop(self):
        self.process.kill()
        self.process.wait()


class Production:
    """The cluster of PRODUCTION.md under load."""

    def __init__(self, workstation, bucket):
        self.workstation = workstation
        self.machines = workstation.machines
        self.run = workstation.run
        self.refusal = workstation.refusal
        credentials = workstation.home / ".aws/credentials"
        credentials.parent.mkdir()
        keys = f"aws_access_key_id={object_stores.ACCESS_KEY}\naws_secret_access_key={object_stores.SECRET}"
        credentials.write_text(f"[default]\n{keys}\n")
        init, *rest = documented("PRODUCTION", "Set it up")
        options = f"--endpoint {bucket.endpoint} --bucket-credentials {credentials} --set martlet.shards=3"
        self.init = f"{init.strip()} {options}"
        print(self.run("\n".join([self.init, *rest])))
        # The numbers of earlier loads that must still be there.
        self.kept = set()
        self.load = Load(workstation, first=0)

    def follow(self, page, heading):
        print(self.run("\n".join(documented(page, heading))))

    def count(self, after):
        """Each acknowledged record is in the topic once, and the consumer has got it."""
        self.load.wait_for_progress()
        acknowledged = self.load.numbers("acknowledged")
        stored = Counter(map(int, self.run("martlet consume orders --from beginning --until-end 2>/dev/null").split()))
        assert (acknowledged | self.kept) - set(stored) == set()
        assert set(stored.values()) == {1}
        assert self.load.numbers("failed") == set()
        wait_until(lambda: acknowledged <= self.load.numbers("consumed"), 120, what="the consumer", interval=0.3)
        print(f"COUNTED after {after}: {len(acknowledged | self.kept)} acknowledged, {len(stored)} stored")

    def process_ids(self):
        show = ["systemctl", "show", "--property=MainPID", "--value", "martlet", "martlet-etcd"]
        return {(host, pid) for host in FIRST_HOSTS for pid in self.machines[host].output(*show).split()}

    def served_certificates(self):
        return {
            self.run(f"(openssl s_client -connect {host}:{port} 2>/dev/null || true) | openssl x509 -noout -serial")
            for host in FIRST_HOSTS
            for port in (9092, 9093, 9094, 9095, 9644)
        }

    def lose_etcd(self, hosts):
        for host in hosts:
            self.run(f"ssh root@{host} 'systemctl stop martlet-etcd; rm -r /var/lib/martlet-etcd'")

    def lose_machines(self, hosts):
        for host in hosts:
            self.machines[host].destroy()
        for host in hosts:
            self.machines[host].create()

    def lose_everything(self):
        self.kept |= self.load.numbers("acknowledged")
        self.run("martlet remote checkpoint")
        self.lose_machines(FIRST_HOSTS)
        self.load.stop()


@pytest.fixture(params=["Debian's etcd", "etcd 3.6"])
def workstation(request, tmp_path, monkeypatch):
    if request.param == "Debian's etcd":
        monkeypatch.delenv("SERVERS_HOME", raising=False)
    else:
        need("SERVERS_HOME")
    with Workstation(tmp_path) as workstation:
        yield workstation


@pytest.fixture
def production(workstation, tmp_path):
    with object_stores.SeaweedFS(need("SEAWEEDFS"), tmp_path, host=workstation.network.address) as bucket:
        production = Production(workstation, bucket)
        try:
            production.count("the set-up")
            yield production
        finally:
            production.load.stop()


def rolling_restart(production):
    before = production.process_ids()
    production.follow("PRODUCTION", "Restart the machines")
    assert not before & production.process_ids()


def renewed_certificates(production):
    processes = production.process_ids()
    before = production.served_certificates()
    production.follow("PRODUCTION", "Renew the certificates")
    wait_until(lambda: not before & production.served_certificates(), what="new certificates on all ports", interval=1)
    assert production.process_ids() == processes


def broken_key_of_etcd(production):
    production.run(f"ssh root@{M2} truncate --size 100 /etc/martlet-etcd/etcd-member.pem")
    assert "etcd would lose its majority" in production.refusal(f"martlet cluster can-stop {M1}")
    assert "of etcd does not work" in production.refusal("martlet doctor")
    production.run(f"{install(M2)}; martlet cluster can-stop {M1} --wait")


def lost_disk(production):
    production.run(f"ssh root@{M2} 'mkdir /lost; mv /var/lib/martlet/* /var/lib/martlet-etcd/* /lost'")
    production.follow("RECOVERY", "A disk is lost")
    production.run(f"martlet cluster can-stop {M1} --wait")


def etcd_without_a_majority(production):
    production.run(f"ssh root@{M1} systemctl stop martlet-etcd")
    assert "etcd" in production.refusal(f"martlet cluster can-stop {M2}")
    production.run(f"ssh root@{M2} systemctl stop martlet-etcd")
    for host in FIRST_HOSTS:
        assert "etcd" in production.refusal(f"martlet cluster can-stop {host}")
    production.load.wait_for_progress()
    production.follow("RECOVERY", "etcd has no majority")


def full_etcd(production):
    files = "--cacert production/etcd-authority.pem --cert production/etcd.pem"
    curl = f"curl --silent --fail {files} https://{M1}:9094/v3/maintenance"
    member = json.loads(production.run(f"{curl}/status --data '{{}}'"))["header"]["member_id"]
    alarm = json.dumps({"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": member})
    production.run(f"{curl}/alarm --data '{alarm}'")
    assert "no space" in production.refusal("martlet topic create too-much --timeout 10s")
    production.follow("RECOVERY", "etcd is full")


def lost_etcd(production):
    assert "brokers use" in production.refusal(CONFIRMED_RESET)
    production.lose_etcd(FIRST_HOSTS)
    production.load.wait_for_progress()
    assert "martlet etcd reset" in production.refusal(install(M1, "--timeout 1s"))
    production.follow("RECOVERY", "etcd is lost")


def lost_etcd_and_stopped_brokers(production):
    production.lose_etcd([M1, M2])
    for host in FIRST_HOSTS:
        production.machines[host].kill()
    for host in FIRST_HOSTS:
        production.machines[host].boot()
    production.follow("RECOVERY", "etcd is lost, and no broker runs")


def deleted_topic(production):
    production.run("martlet topic create invoices --partitions 3; seq 1000 | martlet produce invoices")
    production.run("martlet consume invoices --group billing --from beginning --until-end")
    production.run("seq 1001 1100 | martlet produce invoices; martlet remote checkpoint")
    read = "martlet consume invoices --from beginning --until-end --json | sort"
    before = production.run(read)
    production.run("martlet topic delete invoices --yes")
    production.follow("RECOVERY", "A topic was deleted")
    assert production.run(read) == before
    rest = production.run("martlet consume invoices --group billing --from beginning --until-end 2>/dev/null")
    assert sorted(map(int, rest.split())) == list(range(1001, 1101))


def everything_lost(production):
    production.lose_everything()
    production.follow("RECOVERY", "Everything is lost")
    production.load = Load(production.workstation, first=10_000_000)


def added_and_removed_machine(production):
    production.machines[M4].create()
    production.follow("PRODUCTION", "Add a machine")
    assert production.run(f"ssh root@{M4} ls /var/lib/martlet").count("orders-") > 0
    production.follow("PRODUCTION", "Remove a machine")
    assert M4 not in production.run("martlet cluster brokers; cat production/client.properties")


def lost_machine(production):
    production.machines[M3].destroy()
    production.load.wait_for_progress()
    production.refusal(f"martlet cluster can-stop {M1}")
    production.machines[M5].create()
    production.follow("RECOVERY", "A machine is lost")
    # The cluster now depends on the new machine's broker and member.
    production.run(f"martlet cluster can-stop {M1} --wait")
    production.machines[M1].kill()


DRILLS = [
    rolling_restart,
    renewed_certificates,
    broken_key_of_etcd,
    lost_disk,
    etcd_without_a_majority,
    full_etcd,
    lost_etcd,
    lost_etcd_and_stopped_brokers,
    deleted_topic,
    everything_lost,
    added_and_removed_machine,
    lost_machine,
]


def test_one_cluster_survives_all_drills(production):
    for number, drill in enumerate(DRILLS):
        drill(production)
        production.count(drill.__name__)
        # The metadata can change again.
        change = f"martlet config set --topic orders retention.ms={10 + number}d"
        wait_until(lambda change=change: production.workstation.attempt(change).returncode == 0, what=change)


def test_the_operators_directory_is_lost_with_everything_else(production):
    production.lose_everything()
    production.run("rm -r production")
    (commands,) = documented("RECOVERY", "Everything is lost")
    (set_password,) = documented("RECOVERY", "Nobody can log in")
    commands = commands.replace(CONFIRMED_RESET, production.init)
    print(production.run(commands.replace(FINISH, set_password + FINISH)))
    production.load = Load(production.workstation, first=10_000_000)
    production.count("the restore")


def test_two_new_machines_found_no_second_cluster(production):
    production.lose_machines([M2, M3])
    assert "no majority" in production.refusal(install(M2, "--timeout 1s"))
    production.run("; ".join([CONFIRMED_RESET, *map(install, [M2, M3, M1])]))
    assert "martlet cluster recover" in production.refusal(FINISH)
    print(production.run(f"martlet cluster recover --from 1; {FINISH}"))
    production.count("the loss of two machines")


@pytest.mark.parametrize("kept_running", [False, True])
def test_two_replaced_machines_return_with_a_majority_of_the_former_etcd(production, kept_running):
    def wait_until_both_brokers_have_failed():
        wait_until(lambda: all(old.output("systemctl", "is-active", "martlet") == "failed" for old in pair), 120)

    pair = [production.machines[M1], production.machines[M2]]
    addresses = ", ".join(["127.0.0.1", *(old.namespace.address for old in pair)])
    for old in pair:
        old.namespace.filter(f"ip saddr != {{ {addresses} }} drop", f"ip daddr != {{ {addresses} }} drop")
    for new in (M4, M5):
        production.machines[new].create()
    reset, recover = documented("RECOVERY", "Two machines are lost")
    assert f"the machines {M1}, {M2}" in production.refusal(reset.replace(CONFIRMED_RESET, RESET), status=2)
    production.run(f"{reset}\n{recover}")
    production.count("the loss of two machines")
    for old in pair:
        if not kept_running:
            old.kill()
    for old in pair:
        old.namespace.repair()
        if not kept_running:
            old.boot()
    wait_until_both_brokers_have_failed()

    # They stay stopped while nothing tells them of the new etcd.
    production.run(f"ssh root@{M3} systemctl stop martlet-etcd")
    for old in pair:
        production.refusal(f"ssh root@{old.host} systemctl start martlet")
    wait_until_both_brokers_have_failed()
    production.count("the return of two machines")


def test_a_directory_from_before_the_founding_founds_no_cluster_after_a_reset(workstation):
    workstation.run("; ".join([INIT, CONFIRMED_RESET, *map(install, FIRST_HOSTS)]))
    assert "martlet cluster recover" in workstation.refusal(FINISH)
    workstation.run(f"{FINISH} --new")


def test_mistakes_and_interruptions_of_the_set_up(workstation):
    run, refusal = workstation.run, workstation.refusal
    run(f"{INIT}; cp -a production first-copy")
    wrong_machine = f"scp -r production/{M1} root@{M2}:; ssh root@{M2} martlet machine install {M1}"
    assert "no address of this machine" in refusal(wrong_machine)
    run(f"ssh root@{M1} systemctl start martlet")
    assert "a broker runs on this machine" in refusal(install(M1))
    run(f"ssh root@{M1} systemctl stop martlet")
    assert "has data" in refusal(install(M1))
    run(f"ssh root@{M1} mv /var/lib/martlet /var/lib/earlier")
    assert "Copy the folder again" in refusal(
        f"ssh root@{M1} 'truncate -s 700 {M1}/etcd-member.pem; martlet machine install {M1}'"
    )
    run(install(M1, "--dry-run"))
    assert run(f"ssh root@{M1} ls /etc/martlet") == "server.properties\n"
    assert "Install each machine's folder" in refusal(f"{FINISH} --timeout 1s")

    def install_with_kills(host):
        run(f"scp -r production/{host} root@{host}:")
        for seconds in (0.05, 0.1, 0.2, 0.4, 0.6, 0.9, 1.3, 2):
            workstation.attempt(f"ssh root@{host} timeout -s KILL {seconds} martlet machine install {host}")
        run(install(host))

    for host in FIRST_HOSTS:
        install_with_kills(host)
    # See findings/etcd-offers-http2-on-its-peer-port-in-vain.sh.
    for port in (9094, 9095):
        curl = f"ssh root@{M2} curl --http1.1 --fail --cacert {M2}/etcd-authority.pem https://{M1}:{port}/version"
        assert "etcdserver" in run(f"{curl} --cert {M2}/etcd-member.pem")
        assert workstation.attempt(curl).returncode != 0
        assert workstation.attempt(f"{curl} --cert {M2}/broker.pem").returncode != 0
    run(f"{FINISH}; {FINISH}; martlet profile use production")
    run("martlet topic create kept; echo one | martlet produce kept")

    run(f"ssh root@{M3} 'systemctl stop martlet martlet-etcd; rm -r /var/lib/martlet*'")
    install_with_kills(M3)
    run(f"{FINISH}; martlet cluster can-stop {M1} --wait")
    assert "is older" in refusal(install(M3).replace("production", "first-copy"))
    run(INIT.replace("production", "second"))
    assert "from another directory" in refusal(install(M3).replace("production", "second"))
    run(f"echo num.io.threads=many >> production/{M1}/server.properties")
    assert "num.io.threads" in refusal(install(M1))
    run(f"{INIT} --set num.io.threads=8")
    for _ in range(2):
        assert "systemctl restart" in run(install(M1))
    assert "systemctl restart" not in run(f"ssh root@{M1} systemctl restart martlet; {install(M1)}")
    run(f"ssh root@{M1} 'echo log.retention.ms=-1 >> /etc/martlet/server.properties'")
    assert "was edited on this machine" in refusal(install(M1))
    workstation.machines[M4].create()
    assert "still runs" in refusal(f"martlet machine replace production {M2} {M4}; {install(M4)}")
    stop = "systemctl stop martlet martlet-etcd"
    run(f"martlet cluster can-stop {M2} --wait; ssh root@{M2} {stop}; {install(M4)}; {FINISH}")

    # The replaced machine comes back: first by mistake, and then on purpose.
    refusal(f"ssh root@{M2} systemctl start martlet")
    assert run(f"ssh root@{M2} systemctl show --property=ExecMainStatus --value martlet") == "3\n"
    run(f"ssh root@{M4} {stop}; ssh root@{M2} 'rm -r /var/lib/martlet; mv /var/lib/martlet-etcd /kept'")
    assert "is outdated" in refusal(f"ssh root@{M2} martlet machine install {M2}")
    run(f"ssh root@{M2} mv /kept /var/lib/martlet-etcd")
    run(f"martlet machine replace production {M4} {M2}; {install(M2)}; {FINISH}")
    assert run("martlet consume kept --from beginning --until-end 2>/dev/null") == "one\n"


def test_an_installation_keeps_the_data_that_its_member_gets_after_the_plan(workstation):
    """A member that a killed installation has started can write its data at any moment until it is stopped."""
    run = workstation.run
    run(INIT)
    for host in FIRST_HOSTS:
        run(install(host))
    run(FINISH)
    run(f"ssh root@{M3} 'systemctl stop martlet-etcd; mv /var/lib/martlet-etcd /late'")
    systemctl = workstation.machines[M3].root / "usr/local/bin/systemctl"
    systemctl.write_text(SYSTEMCTL_WITH_LATE_DATA)
    systemctl.chmod(0o755)
    assert "gets its data from the others" in run(install(M3, "--timeout 1m"))
    run(FINISH)
