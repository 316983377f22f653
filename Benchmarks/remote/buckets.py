"""What backup.py and tiering.py share: a bucket that seems to be far away, and a producer beside it.

The bucket is the S3 server that the variable S3_SERVER names, with its files in memory. It is behind toxiproxy, which
TOXIPROXY names. Both run at the lowest priority, but share the cores with the brokers.
"""

import contextlib
import json
import os
import re
import subprocess
import urllib.error
import urllib.request

from benchkit.options import require_variables
from benchkit.servers import new_folder
from testkit import backups, brokers
from testkit.cli import call
from testkit.object_stores import ACCESS_KEY, BUCKET, SECRET, Versity
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

# With this interval, only `martlet remote checkpoint` begins a round.
ONE_HOUR_MS = 3_600_000
LOWEST_PRIORITY = ["nice", "-n", "19"]


class ProxiedBucket(Versity):
    """`endpoint` is the server itself, and `proxy_endpoint` the proxy. That is fast until `slow_down` is called."""

    def command(self):
        return [*LOWEST_PRIORITY, *super().command()]

    def __enter__(self):
        super().__enter__()
        self.control_port = reserve_port()
        command = [*LOWEST_PRIORITY, os.environ["TOXIPROXY"], "-port", str(self.control_port)]
        self.proxy = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        address = f"127.0.0.1:{reserve_port()}"
        self.proxy_endpoint = f"http://{address}"
        wait_until(lambda: self.control("proxies", name="s3", listen=address, upstream=f"127.0.0.1:{self.port}"))
        return self

    def __exit__(self, *_):
        if hasattr(self, "proxy"):
            self.proxy.kill()
            self.proxy.wait(30)
        super().__exit__()

    def control(self, path, **body):
        request = urllib.request.Request(f"http://127.0.0.1:{self.control_port}/{path}", json.dumps(body).encode())
        try:
            return urllib.request.urlopen(request, timeout=10).read()
        except urllib.error.URLError:
            return None

    def slow_down(self):
        """Adds 50 ms of latency, and limits each connection to 10 MB/s in each direction."""
        assert self.control("proxies/s3/toxics", type="latency", attributes={"latency": 50})
        for stream in ("upstream", "downstream"):
            assert self.control("proxies/s3/toxics", type="bandwidth", stream=stream, attributes={"rate": 10_000})

    def cut_off(self):
        """Connections are still accepted, but get no response."""
        assert self.control("proxies/s3/toxics", type="timeout", stream="upstream", attributes={"timeout": 0})

    def backup(self, interval_ms=ONE_HOUR_MS):
        return backups.Backup(f"s3://{BUCKET}/cluster", self.proxy_endpoint, interval_ms=interval_ms)

    def download(self, key, first, end):
        """Through the proxy. The signature names the server's own address, which stays in the Host header."""
        url = self.client.generate_presigned_url("get_object", {"Bucket": BUCKET, "Key": key})
        headers = {"Range": f"bytes={first}-{end - 1}", "Host": self.endpoint.removeprefix("http://")}
        request = urllib.request.Request(url.replace(self.endpoint, self.proxy_endpoint), headers=headers)
        with urllib.request.urlopen(request, timeout=60) as response:
            return len(response.read())


@contextlib.contextmanager
def new_bucket():
    """The brokers and commands that start from now on have its credentials."""
    require_variables("S3_SERVER", "TOXIPROXY")
    os.environ |= {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
    with new_folder("/dev/shm") as folder, ProxiedBucket(os.environ["S3_SERVER"], folder) as bucket:
        yield bucket


@contextlib.contextmanager
def new_broker(settings):
    with new_folder() as folder, brokers.Martlet(folder / "broker", settings) as broker:
        if "martlet.remote.url" in settings:
            backups.checkpoint(broker)
        yield broker


def metric_values(url, pattern):
    with urllib.request.urlopen(f"{url}/metrics", timeout=60) as response:
        values = re.findall(rf"^{pattern} (\S+)$", response.read().decode(), re.MULTILINE)
    assert values, f"{url} has no metric {pattern}"
    return [float(value) for value in values]


def producer_p99_ms(servers, seconds, partitions=256, replicas=1):
    """At 16 MB/s."""
    load = ["--rate", "16000", "--size", "1000", "--duration", str(seconds)]
    topic = ["--partitions", str(partitions), "--replication-factor", str(replicas)]
    report = json.loads(call(servers, "bench", "produce", "--json", *load, *topic))
    (latency,) = report["latencyMilliseconds"].values()
    return latency["p99"]
