"""Kerberos beside Apache Kafka: the broker's CPU for one login.

A login is a new connection with SaslHandshake, the messages of GSSAPI, and one ApiVersions, which shows that the
broker serves it. The client asks for no mutual authentication, like Java's. Both brokers have the same keytab with
AES-256, and a replay cache, which is tested before the measurement. The least server in C (kerberos_limit.c) runs
beside them, with one thread and with two, and shows what the kernel and MIT's library cost alone. All four are warmed;
each round runs on all, in turn and then in reverse. It needs KAFKA_HOME, and the Debian packages krb5-kdc,
krb5-admin-server, krb5-user and libkrb5-dev.
"""

import contextlib
import subprocess
from concurrent.futures import ThreadPoolExecutor

from benchkit.compiling import compile_c
from benchkit.figures import in_turn, summary
from benchkit.options import require_variables
from benchkit.servers import KAFKA_HEAP, new_folder
from benchkit.usage import cpu_seconds
from testkit import brokers, kerberos, sasl
from testkit.reserved_ports import reserve_port

CLIENTS = 4


class Limit:
    """The least server in C, which runs while it is entered."""

    host = "127.0.0.1"

    def __init__(self, program, keytab, threads):
        self.program = program
        self.threads = threads
        self.keytab = keytab
        self.port = reserve_port()

    def __enter__(self):
        command = [self.program, str(self.port), self.keytab, str(self.threads)]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.pid = self.process.pid
        assert self.process.stdout.readline() == "ready\n"
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def log_in(broker, cache):
    with contextlib.closing(kerberos.Peer(broker)) as peer:
        error, _ = peer.log_in(kerberos.initiator(cache)).api_versions()
        assert error == 0


def require_replay_cache(broker, cache):
    token = kerberos.initiator(cache).step()
    kerberos.Peer(broker).handshake("GSSAPI").exchange(token)
    with contextlib.suppress(ConnectionError, sasl.Refused):
        kerberos.Peer(broker).handshake("GSSAPI").exchange(token)
        raise SystemExit(f"{type(broker).__name__} has accepted the same token twice")


def microseconds_per_login(broker, cache, count):
    before = cpu_seconds(broker.pid)
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda _: log_in(broker, cache), range(count)))
    return (cpu_seconds(broker.pid) - before) / count * 1e6


def make_brokers(folder, keytab):
    martlet = brokers.Martlet(folder / "martlet", kerberos.broker_settings(keytab, reserve_port()), host="localhost")
    kafka = brokers.Kafka(folder / "kafka", prefix=KAFKA_HEAP)
    return martlet, kerberos.kerberize_kafka(kafka, keytab)


def report(name, ratios):
    print(f"{name}: the CPU per login is {summary(ratios)} of Kafka's")


def add_options(parser):
    parser.add_size("--rounds", 6, tiny=1)
    parser.add_size("--logins", 3_000, tiny=20, help="for each broker in each round")
    parser.add_size("--warm-up", 20_000, tiny=5, help="logins at each broker before the first round")


def main(options):
    require_variables("KAFKA_HOME")
    with new_folder() as folder, kerberos.KDC(folder / "realm") as kdc:
        cache = kdc.kinit("ann", kdc.add("ann"))
        keytab = kdc.add(kerberos.SERVICE)
        martlet, kafka = make_brokers(folder, keytab)
        program = compile_c("security/kerberos_limit.c", folder, "-lgssapi_krb5", "-lkrb5")
        one_thread = Limit(program, keytab, threads=1)
        two_threads = Limit(program, keytab, threads=2)
        names = {martlet: "Martlet", kafka: "Kafka", one_thread: "C on one thread", two_threads: "C on two threads"}
        servers = list(names)
        rounds = []
        with martlet, kafka, one_thread, two_threads:
            for server in servers:
                require_replay_cache(server, cache)
                microseconds_per_login(server, cache, options.warm_up)
            for number in range(options.rounds):
                order = in_turn(servers, number)
                cost = {server: microseconds_per_login(server, cache, options.logins) for server in order}
                rounds.append(cost)
                figures = ", ".join(f"{names[server]} {cost[server]:.0f} µs" for server in servers)
                print(f"round {number + 1}: {figures}")
    for server in martlet, one_thread, two_threads:
        report(names[server], [cost[server] / cost[kafka] for cost in rounds])
