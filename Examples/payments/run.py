"""Builds the application, and starts a broker with TLS, logins and ACLs, and two workers."""

import secrets
import subprocess

from runner import MARTLET, ROOT, Example

BUILD = ROOT / ".build/examples/payments/swift"

with Example(__file__) as example:
    subprocess.run(["swift", "build", "--package-path", example.folder, "--scratch-path", BUILD], check=True)
    example.path += f":{BUILD}/debug"

    port, inner_port, security = (
        example.port("BROKER_PORT"),
        example.port("INNER_PORT"),
        example.data / "broker/security",
    )
    if not security.exists():
        example.martlet("secure", "--data", security.parent, "--broker=127.0.0.1")
    listeners = f"CLIENTS://127.0.0.1:{port},BROKERS://127.0.0.1:{inner_port}"
    example.start(
        "broker",
        MARTLET,
        "server",
        "--config",
        security / "broker-127.0.0.1/server.properties",
        f"--set=listeners={listeners}",
        f"--set=advertised.listeners={listeners}",
        "--set=group.initial.rebalance.delay.ms=0",
        port=port,
        quiet=True,
    )

    admin, password = (
        ("--command-config", security / "client.properties", f"--bootstrap=127.0.0.1:{port}"),
        secrets.token_hex(),
    )
    create = ("topic", "create", "--if-not-exists", "--partitions=4", *admin)
    example.martlet(*create, "--config=retention.ms=-1", "payments", "payments.invalid")
    example.martlet(*create, "--config=cleanup.policy=compact", "--config=segment.ms=10000", "payments.balances")
    # The workers would create their changelog themselves, but their user may not create topics.
    example.martlet(*create, "--config=cleanup.policy=compact", "payments-accounts-changelog")
    example.martlet("user", "create", "bank", *admin, input=password.encode())
    example.martlet("acl", "grant", "bank", "reader", "payments*", "--group=payments", *admin)
    example.martlet("acl", "grant", "bank", "writer", "payments*", "--transactional-id=payments-*", *admin)
    example.martlet("acl", "grant", "bank", "describe-configs", "payments-accounts-changelog", *admin)

    properties = example.data / "bank.properties"
    properties.touch(0o600)
    properties.write_text(f"""\
bootstrap.servers=127.0.0.1:{port}
security.protocol=SASL_SSL
ssl.ca.location={security}/authority.pem
sasl.mechanism=SCRAM-SHA-512
sasl.username=bank
sasl.password={password}
# A killed worker keeps its partitions for this long.
session.timeout.ms=6000
heartbeat.interval.ms=1000
""")
    example.variables["CLIENT_PROPERTIES"] = str(properties)
    for name in ("worker-1", "worker-2"):
        example.start(name, "payments", "worker", example.data / f"{name}-state")
    example.serve("Examples/payments/README.md says what to try.")
