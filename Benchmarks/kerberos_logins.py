#!/usr/bin/env python3
"""Kerberos beside Apache Kafka: the broker's CPU for one login. The target for Martlet is at most 0.33 times Kafka's.

    Benchmarks/kerberos_logins.py [--rounds N] [--logins N] [--warm-up N] [--binary PATH]

A login is a new connection with SaslHandshake, the messages of GSSAPI, and one ApiVersions, which shows that the broker
serves it. The client asks for no mutual authentication, like Java's. Both brokers have the same keytab with AES-256,
and a replay cache, which is tested before the measurement. Both are warmed; each round runs on both, in turn and then
in reverse. It needs KAFKA_HOME, and the Debian packages krb5-kdc, krb5-admin-server and krb5-user.
"""

import argparse
import contextlib
import pathlib
import statistics
import tempfile
from concurrent.futures import ThreadPoolExecutor

from run import precise_cpu_seconds, use_martlet
from testkit import brokers, kerberos, sasl
from testkit.paths import RELEASE_BINARY
from testkit.reserved_ports import reserve_port

TARGET = 0.33
CLIENTS = 4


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
    kafka.ready_within = 300
    return martlet, kerberos.kerberize_kafka(kafka, keytab)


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
        martlet, kafka = make_brokers(pathlib.Path(name), kdc.add(kerberos.SERVICE))
        with martlet, kafka:
            for broker in martlet, kafka:
                require_replay_cache(broker, cache)
                microseconds_per_login(broker, cache, options.warm_up)
            ratios = []
            for number in range(options.rounds):
                order = [martlet, kafka] if number % 2 == 0 else [kafka, martlet]
                cost = {broker: microseconds_per_login(broker, cache, options.logins) for broker in order}
                ratios.append(cost[martlet] / cost[kafka])
                print(f"round {number + 1}: Martlet {cost[martlet]:.0f} µs, Kafka {cost[kafka]:.0f} µs", flush=True)
    ratio = statistics.median(ratios)
    verdict = "met" if ratio <= TARGET else "missed"
    spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
    print(f"Martlet's CPU per login is {ratio:.2f} of Kafka's ({spread}); the target of {TARGET} is {verdict}")


if __name__ == "__main__":
    main()
