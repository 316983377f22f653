#!/usr/bin/env python3
"""Kerberos beside Apache Kafka: the broker's CPU for one login. The target for Martlet is at most 0.33 times Kafka's.

    Benchmarks/kerberos_logins.py [--rounds N] [--logins N] [--warm-up N] [--binary PATH]

A login is a new connection with SaslHandshake, the messages of GSSAPI, and one ApiVersions, which shows that the
broker serves it. The client asks for no mutual authentication, like Java's. Both brokers have the same keytab with
AES-256, and a replay cache, which is tested before the measurement. The least server in C (kerberos_limit.c) runs
beside them, with one thread and with two, and shows what the kernel and MIT's library cost alone. All four are warmed;
each round runs on all, in turn and then in reverse. It needs KAFKA_HOME, and the Debian packages krb5-kdc,
krb5-admin-server, krb5-user and libkrb5-dev.
"""

import argparse
import contextlib
import pathlib
import statistics
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from run import precise_cpu_seconds, use_martlet
from testkit import brokers, kerberos, sasl
from testkit.paths import RELEASE_BINARY
from testkit.reserved_ports import reserve_port

TARGET = 0.33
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


def compile_limit(folder):
    """Returns the path of the program."""
    program = folder / "kerberos_limit"
    source = pathlib.Path(__file__).with_name("kerberos_limit.c")
    subprocess.run(["cc", "-O2", "-D_GNU_SOURCE", "-o", program, source, "-lgssapi_krb5", "-lkrb5"], check=True)
    return program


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
    before = precise_cpu_seconds(broker.pid)
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda _: log_in(broker, cache), range(count)))
    return (precise_cpu_seconds(broker.pid) - before) / count * 1e6


def make_brokers(folder, keytab):
    martlet = brokers.Martlet(folder / "martlet", kerberos.broker_settings(keytab, reserve_port()), host="localhost")
    kafka = brokers.Kafka(folder / "kafka", prefix=["env", "KAFKA_HEAP_OPTS=-Xmx1G -Xms1G"])
    return martlet, kerberos.kerberize_kafka(kafka, keytab)


def report(name, ratios):
    ratio = statistics.median(ratios)
    verdict = "met" if ratio <= TARGET else "missed"
    spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
    print(f"{name}: the CPU per login is {ratio:.2f} of Kafka's ({spread}); the target of {TARGET} is {verdict}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--logins", type=int, default=3_000, help="for each broker in each round")
    parser.add_argument("--warm-up", type=int, default=20_000, help="logins at each broker before the first round")
    parser.add_argument("--binary", type=pathlib.Path, default=RELEASE_BINARY)
    options = parser.parse_args()
    use_martlet(options.binary)
    with tempfile.TemporaryDirectory() as name, kerberos.KDC(pathlib.Path(name, "realm")) as kdc:
        cache = kdc.kinit("ann", kdc.add("ann"))
        keytab = kdc.add(kerberos.SERVICE)
        martlet, kafka = make_brokers(pathlib.Path(name), keytab)
        program = compile_limit(pathlib.Path(name))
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
                order = servers if number % 2 == 0 else reversed(servers)
                cost = {server: microseconds_per_login(server, cache, options.logins) for server in order}
                rounds.append(cost)
                figures = ", ".join(f"{names[server]} {cost[server]:.0f} µs" for server in servers)
                print(f"round {number + 1}: {figures}", flush=True)
    for server in martlet, one_thread, two_threads:
        report(names[server], [cost[server] / cost[kafka] for cost in rounds])


if __name__ == "__main__":
    main()
