"""These tests use what `make dist image ENGINE=podman` has made. MARTLET_IMAGE names another image."""

import os
import shutil
import subprocess
from contextlib import closing

import pytest

from containers import Network, podman, unique_name
from testkit.object_stores import ACCESS_KEY, SECRET
from testkit.programs import need_program
from testkit.selection import need
from testkit.waiting import wait_until


@pytest.fixture(scope="session")
def image():
    if os.geteuid() != 0 or not shutil.which("podman"):
        pytest.skip("needs podman, and root to reach the addresses of containers")
    name = os.environ.get("MARTLET_IMAGE", "localhost/martlet:latest")
    podman("image", "inspect", name)
    return name


@pytest.fixture(scope="session")
def etcd_image(image):
    """Stands in for etcd's official image, so that no registry is needed: the installed etcd at the same path, run by
    root.
    """
    program, name = need_program("etcd"), unique_name()
    podman("create", "--name", name, "--no-healthcheck", image)
    try:
        podman("cp", program, f"{name}:/usr/local/bin/etcd")
        podman("commit", "--change=USER=0", "--change=ENTRYPOINT=[]", name, name)
    finally:
        podman("rm", "--volumes", name)
    yield f"localhost/{name}"
    podman("rmi", name)


@pytest.fixture
def network(request, image):
    with closing(Network(image)) as network:
        request.node.containers = network.containers
        yield network


@pytest.fixture
def bucket_variables(network, tmp_path):
    """Starts an S3 server in `network`, and returns the variables with which a broker there keeps a backup in it."""
    (tmp_path / "buckets/backups").mkdir(parents=True)
    server = network.start(
        "--user=0",
        "--no-healthcheck",
        f"--volume={need('S3_SERVER')}:/s3server:ro",
        f"--volume={tmp_path}/buckets:/buckets",
        hostname="s3",
        command=["/s3server", "-addr", "0.0.0.0:9000", "-dir", "/buckets", "-access", ACCESS_KEY, "-secret", SECRET],
    )
    server.exec("curl", "--fail", "--noproxy", "*", "--retry", "30", "--retry-connrefused", "http://s3:9000/health")
    return {
        "MARTLET_REMOTE_URL": "s3://backups/test",
        "MARTLET_REMOTE_ENDPOINT": "http://s3:9000",
        "AWS_ACCESS_KEY_ID": ACCESS_KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET,
    }


@pytest.fixture(scope="session")
def docker_host(image, tmp_path_factory):
    """The value of DOCKER_HOST at which podman serves Docker's API."""
    path = tmp_path_factory.mktemp("podman") / "socket"
    with subprocess.Popen(["podman", "system", "service", "--time=0", f"unix://{path}"]) as service:
        try:
            wait_until(path.exists)
            yield f"unix://{path}"
        finally:
            service.terminate()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.failed:
        for container in getattr(item, "containers", []):
            report.sections.append(
                (f"log of {container.name}", subprocess.getoutput(f"podman logs --tail=40 {container.name}"))
            )
    return report
