#!/usr/bin/env bash
# SeaweedFS 4.18 (conda-forge), one new `weed server -s3`: the first upload succeeds at once, but the second one takes about 13 seconds.
# Later ones are fast again. The size of the objects does not matter.
#
# So a readiness check that stores one object passes too early, and the next request then exceeds a timeout of 10 seconds. During the
# delay, the master logs "wait for volume servers to join back" while it creates the bucket's other volumes. A check has to upload twice.
#
# Seen on 2026-12-28 with botocore 1.45.8:
#   three uploads took 0.2, 13.2 and 0.0 s
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
micromamba create -q -y -p "$place/seaweedfs" -c conda-forge seaweedfs=4.18
python3 -m venv "$place/python"
"$place/python/bin/pip" install -q --disable-pip-version-check botocore==1.45.8
cd "$place"
AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=testsecret python/bin/python - <<'END'
import socket
import subprocess
import time

import botocore.config
import botocore.exceptions
import botocore.session

names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in names]
ports = {name: each.getsockname()[1] for name, each in zip(names, sockets)}
for each in sockets:
    each.close()
options = ["-dir=.", "-ip=127.0.0.1", "-master.peers=none", "-s3.port.iceberg=0"]
options += ["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]
options += [f"-{name}={port}" for name, port in ports.items()]
s3 = botocore.session.Session().create_client(
    "s3", region_name="us-east-1", endpoint_url=f"http://127.0.0.1:{ports['s3.port']}",
    config=botocore.config.Config(retries={"total_max_attempts": 1}, proxies={}))


def create_bucket():
    for _ in range(600):
        try:
            return s3.create_bucket(Bucket="example")
        except botocore.exceptions.EndpointConnectionError:
            time.sleep(0.1)
    raise SystemExit("the server did not start")


def upload_seconds(key):
    began = time.monotonic()
    s3.put_object(Bucket="example", Key=key, Body=b"hello")
    return time.monotonic() - began


server = subprocess.Popen(["seaweedfs/bin/weed", "server", "-s3", *options], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    create_bucket()
    first, second, third = [upload_seconds(key) for key in "abc"]
finally:
    server.kill()
    server.wait()
print(f"three uploads took {first:.1f}, {second:.1f} and {third:.1f} s")
assert first < 3 and second > 8 and third < 3, "SeaweedFS behaves differently now"
END
