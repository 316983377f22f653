"""The Helm chart: what it renders and refuses, and its pods as containers."""

import json
import re
import shutil
import ssl

import kubernetes_validate
import pytest
import yaml

import pods
from containers import podman, run
from testkit.certificates import Identity
from testkit.paths import ROOT
from testkit.programs import need_program
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
CHART = ROOT / "deploy/helm/martlet"
(DOCUMENTED,) = re.findall(r"^```yaml\n(.*?)^```$", (ROOT / "docs/KUBERNETES.md").read_text(), re.MULTILINE | re.DOTALL)
SECURED = "tls.secretName=tls,users.secretName=users"
NODE_PORTS = "external.type=NodePort,external.allowAnonymous=true"


def helm(command, settings, values="", version="1.35", **options):
    return run(
        need_program("helm"),
        *command.split(),
        CHART,
        "--namespace=default",
        f"--kube-version={version}.0",
        "--values=-",
        f"--set=image=martlet,{settings}",
        input=values,
        **options,
    )


def render(*arguments):
    return list(yaml.safe_load_all(helm("template martlet", *arguments)))


def named(kind, manifests):
    return {each["metadata"]["name"]: each for each in manifests if each["kind"] == kind}


def config_maps(manifests):
    return {name: each["data"] for name, each in named("ConfigMap", manifests).items()}


@pytest.fixture
def pods_of(network, tmp_path):
    """Makes the pods of a StatefulSet, each in a zone of its own."""

    def make(name, manifests, **secrets):
        sources = config_maps(manifests) | secrets
        spec = named("StatefulSet", manifests)[name]["spec"]
        common = (network, tmp_path, spec["template"]["spec"], sources)
        return [
            pods.Pod(*common, name=f"{name}-{ordinal}", service=spec["serviceName"], zone=f"zone-{ordinal}")
            for ordinal in range(spec["replicas"])
        ]

    return make


@pytest.mark.parametrize(
    "settings, values, version",
    [(NODE_PORTS, "", "1.28"), (SECURED, DOCUMENTED, "1.37"), (f"{SECURED},restoring=true", DOCUMENTED, "1.37")],
    ids=["plain", "documented", "restoring"],
)
def test_manifests_fit_the_schemas_of_kubernetes(settings, values, version):
    helm("lint --strict", settings, values, version)
    for manifest in render(settings, values, version):
        if manifest["kind"] != "ServiceMonitor":
            kubernetes_validate.validate(manifest, version, strict=True)


def test_the_monitor_finds_each_broker_once():
    manifests = render(SECURED, DOCUMENTED)
    monitor = named("ServiceMonitor", manifests)["martlet"]["spec"]
    (service,) = (
        each
        for each in named("Service", manifests).values()
        if each["metadata"]["labels"] == monitor["selector"]["matchLabels"]
    )
    assert {"name": monitor["endpoints"][0]["port"], "port": 9644} in service["spec"]["ports"]


def test_only_the_brokers_get_the_service_account():
    stateful_sets = named("StatefulSet", render("serviceAccountName=backup"))
    accounts = {
        name: each["spec"]["template"]["spec"].get("serviceAccountName") for name, each in stateful_sets.items()
    }
    assert accounts == {"martlet": "backup", "martlet-etcd": None}


def test_settings_restart_the_pods_and_scaling_does_not():
    def templates(settings):
        return [each["spec"]["template"] for each in named("StatefulSet", render(settings)).values()]

    assert (
        templates("replicas=4,etcd.initialClusterState=existing")
        == templates("")
        != templates(r"config.num\.partitions=2")
    )


@pytest.mark.parametrize(
    "settings, reason",
    [
        ("image=", "image is required"),
        ("tls.secretname=tls", "secretname"),
        ("users.secretName=users", "needs tls.secretName"),
        ("external.type=NodePort", "would let everybody outside"),
        (f"{SECURED},external.type=NodePort", "external.domain is required"),
        (f"{NODE_PORTS},external.loadBalancerSourceRanges[0]=10.0.0.0/8", "restricts only"),
        ("restoring=true", "needs martlet.remote.url"),
        ("zones.enabled=true", "needs Kubernetes 1.35"),
        ("existingEtcd.userSecretName=user", "needs existingEtcd.url"),
        ("existingEtcd.url=etcd://etcd/shop,existingEtcd.caSecretName=ca", "with etcds://"),
        ("config.listeners=SSL://:9092", "which the chart sets"),
        (r"config.min\.insync\.replicas=4", "larger than replicas"),
    ],
)
def test_inconsistent_values_are_refused(settings, reason):
    assert reason in helm("template martlet", settings, version="1.34", status=1)


def broker_settings(settings="", values="", node_address=pods.NODE_ADDRESS, **variables):
    """What broker 1 is given by server.properties and by the arguments in start.sh."""
    files = named("ConfigMap", render(settings, values))["martlet"]["data"]
    script = files["start.sh"].replace("/tmp/client.properties", "/dev/null").replace("exec martlet", r"printf '%s\n'")
    environment = [f"{name}={value}" for name, value in variables.items()]
    arguments = run("env", "POD_NAME=martlet-1", f"NODE_IP={node_address}", *environment, "bash", "-c", script)
    return dict(line.split("=", 1) for line in (files["server.properties"] + arguments).splitlines() if "=" in line)


@pytest.mark.parametrize("address, advertised", [("192.0.2.1", "192.0.2.1:30093"), ("fd00:1::2", "[fd00:1::2]:30093")])
def test_the_address_of_the_node_is_advertised(address, advertised):
    assert broker_settings(NODE_PORTS, node_address=address)["advertised.listeners"].endswith(
        f",EXTERNAL://{advertised}"
    )


@pytest.mark.parametrize(
    "written", ["9223372036854775807", "9007199254740991", '"9007199254740993"', "-1", "0", "0.5", "false"]
)
def test_a_setting_arrives_as_it_was_written(written):
    assert broker_settings(values=f"config: {{some.key: {written}}}")["some.key"] == written.strip('"')


@pytest.mark.parametrize("number", [2**53 + 1, -(2**53) - 1, 2**64])
def test_a_number_that_helm_has_rounded_is_refused(number):
    assert "put the number in quotes" in helm(
        "template martlet", "", f"config: {{log.retention.ms: {number}}}", status=1
    )


def test_the_console_accepts_the_names_of_services_and_pods_beside_the_configured_ones():
    settings = broker_settings(
        "clusterDomain=k8s.test", "config: {martlet.console.hosts: 'a.test, b.test'}", MARTLET_CONSOLE_HOSTS="c.test"
    )
    own = {
        name + suffix
        for name in ("martlet-http", "martlet", "martlet-1.martlet")
        for suffix in ("", ".default", ".default.svc", ".default.svc.k8s.test", ".default.svc.k8s.test.")
    }
    assert set(settings["martlet.console.hosts"].split(",")) == own | {"martlet-1", "a.test", "b.test", "c.test"}


def test_brokers_are_live_while_they_wait_and_ready_when_they_have_caught_up(pods_of, image, etcd_image):
    manifests = render(f"image={image},etcd.image={etcd_image},{NODE_PORTS}", "config: {log.retention.ms: 604800000}")
    first, second, third = brokers = pods_of("martlet", manifests)
    pods.start(brokers, until="livenessProbe")
    assert not first.passes("readinessProbe")
    pods.start(pods_of("martlet-etcd", manifests))
    pods.await_probe(brokers)
    (port,) = named("Service", manifests)["martlet-2-external"]["spec"]["ports"]
    assert f"broker 2 at {pods.NODE_ADDRESS}:{port['nodePort']}" in run(
        "kcat", "-L", "-b", f"{third.address}:{port['port']}"
    )

    lines = "\n".join(f"{number:01000}" for number in range(10_000))
    first.martlet("topic create events --config leader.replication.throttled.replicas=*")
    first.martlet("produce events", input=lines)
    first.martlet("config set --broker default leader.replication.throttled.rate=1")
    first.martlet("topic create lonely")
    first.martlet("cluster move lonely --to 2")
    assert third.container.stop() == 0
    shutil.rmtree(third.directory)
    third.start()
    third.container.await_log("lonely-0")
    assert third.passes("livenessProbe") and not third.passes("readinessProbe")

    first.martlet("topic delete lonely")
    third.container.await_log()
    assert first.passes("readinessProbe") and not third.passes("readinessProbe")
    first.martlet("config unset --broker default leader.replication.throttled.rate")
    pods.await_probe([third])
    assert (first.container.stop(), second.container.stop()) == (0, 0)
    assert third.martlet("consume events --from beginning --until-end") == lines


def tls_secret(authority, name, host):
    identity = authority.issue(name, host)
    return {
        "tls.crt": identity.chain_pem.decode(),
        "tls.key": identity.key_pem().decode(),
        "ca.crt": authority.chain_pem.decode(),
    }


def start_secured_etcd(network, image, authority):
    """Returns the secrets of the documented values."""
    etcd = network.start(
        f"--volume={authority.issue('O=etcd', 'etcd').file}:/own.pem",
        f"--volume={authority.chain_file}:/ca.pem",
        hostname="etcd",
        image=image,
        command=[
            "etcd",
            "--listen-client-urls=https://0.0.0.0:2379",
            "--advertise-client-urls=https://etcd:2379",
            "--bcrypt-cost=4",
            "--cert-file=/own.pem",
            "--key-file=/own.pem",
            "--trusted-ca-file=/ca.pem",
            "--client-cert-auth",
        ],
    ).await_log("serving client")
    for path, body in [
        ("user/add", {"name": "root", "password": "secret"}),
        ("user/grant", {"user": "root", "role": "root"}),
        ("enable", {}),
    ]:
        etcd.exec(
            "curl",
            "--fail",
            "--cacert",
            "/ca.pem",
            "--cert",
            "/own.pem",
            "--data",
            json.dumps(body),
            f"https://etcd:2379/v3/auth/{path}",
        )
    client = tls_secret(authority, "O=brokers", "brokers")
    return {
        "etcd-ca": {"ca.crt": client.pop("ca.crt")},
        "etcd-client": client,
        "etcd-user": {"username": "root", "password": "secret"},
    }


def test_brokers_with_tls_users_zones_and_an_existing_etcd(pods_of, network, image, etcd_image, tmp_path):
    authority = Identity(tmp_path)
    tls, renewed = (tls_secret(authority, "CN=martlet", "*.martlet.default.svc") for _ in range(2))
    users = {"client-users": "admin,shop", "client-passwords": "one,two", "inter-broker-password": 'a\\b"$c`'}
    manifests = render(f"image={image},{SECURED},existingEtcd.url=etcds://etcd:2379/shop", DOCUMENTED)
    assert list(named("StatefulSet", manifests)) == ["martlet"]
    first, *_ = brokers = pods_of(
        "martlet", manifests, tls=tls, users=users, **start_secured_etcd(network, etcd_image, Identity(tmp_path))
    )
    pods.start(brokers)
    assert re.findall(r"^(\d) .* zone-(\d) ", first.martlet("cluster brokers --wait"), re.MULTILINE) == [
        (n, n) for n in "012"
    ]

    def call(user, password, words, **options):
        (first.directory / "tmp/login").write_text(
            f"bootstrap.servers={first.host}:9092\nsecurity.protocol=SASL_SSL\nssl.ca.location=/mnt/tls/ca.crt\n"
            f"sasl.mechanism=SCRAM-SHA-512\nsasl.username={user}\nsasl.password={password}\n"
        )
        return first.martlet(f"{words} --command-config /tmp/login", **options)

    assert "Authentication failed" in call("admin", "two", "topic create orders", status=1)
    assert "AUTHORIZATION_FAILED" in call("shop", "two", "topic create orders", status=1)
    first.martlet("acl grant shop writer orders")
    assert "3 replicas" in call("admin", "one", "topic create orders")
    call("shop", "two", "produce orders", input="tea\n")
    assert call("admin", "one", "consume orders --from beginning --until-end") == "tea"
    first.martlet("schema list")
    assert "401" in first.container.exec(
        "curl", "--fail", "--cacert", "/mnt/tls/ca.crt", f"https://{first.host}:8081/subjects", status=22
    )

    for name, text in renewed.items():
        (first.directory / "tls" / name).write_text(text)
    for port in (9092, 9093, 9094, 9644, 8081):
        wait_until(lambda: ssl.get_server_certificate((first.address, port)) in renewed["tls.crt"])


def test_a_secured_cluster_is_restored_before_its_brokers_start(
    pods_of, network, image, etcd_image, bucket_variables, tmp_path
):
    secrets = {
        "tls": tls_secret(Identity(tmp_path), "CN=martlet", "*.martlet.default.svc"),
        "users": {"client-users": "admin", "client-passwords": "one", "inter-broker-password": "two"},
    }
    config = {"martlet.remote.url": bucket_variables.pop("MARTLET_REMOTE_URL")}
    variables = [{"name": name, "value": value} for name, value in bucket_variables.items()]
    values = json.dumps({"config": config, "extraEnv": variables})
    settings = f"image={image},etcd.image={etcd_image},{SECURED}"
    running = render(settings, values)
    etcd = pods_of("martlet-etcd", running)
    first, *_ = brokers = pods_of("martlet", running, **secrets)
    pods.start(etcd + brokers)
    first.martlet("topic create orders")
    first.martlet("produce orders", input="tea\n")
    first.martlet("remote checkpoint")
    for pod in etcd + brokers:
        podman("rm", "--force", "--time=0", pod.container.name)
        shutil.rmtree(pod.directory)

    restoring = render(f"{settings},restoring=true", values)
    assert pods_of("martlet", restoring) == []
    manifest = named("Pod", restoring)["martlet-restore"]
    admitted = named("NetworkPolicy", restoring)["martlet-etcd"]["spec"]["ingress"][0]["from"]
    assert {"podSelector": {"matchLabels": manifest["metadata"]["labels"]}} in admitted
    sources = config_maps(restoring) | secrets
    restorer = pods.Pod(network, tmp_path, manifest["spec"], sources, name="restore", service="none", zone=None)
    restorer.start()
    pods.start(etcd)
    assert "topics    orders" in restorer.container.exec("bash", "/etc/martlet/restore.sh", "--dry-run")
    restorer.container.exec("bash", "/etc/martlet/restore.sh")
    pods.start(brokers)
    first.martlet("remote status --wait")
    assert first.martlet("consume orders --from beginning --until-end") == "tea"
