#!/usr/bin/env bash
# SeaweedFS 4.18 (conda-forge): after one bit has flipped in a volume file, the download of a small object fails, as it should.
# But an object of 3 MB is served whole, with the status 200 and the wrong bit. botocore's default checksums do not notice it either.
#
# So a test with small objects suggests a protection that large ones do not have. MinIO 2025-01-20 and Garage 2.2.0 fail for both sizes.
#
# Seen on 2027-01-01 with botocore 1.45.8:
#   20 kB: the download fails; 3 MB: wrong bytes
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
micromamba create -q -y -p "$place/seaweedfs" -c conda-forge seaweedfs=4.18
python3 -m venv "$place/python"
"$place/python/bin/pip" install -q --disable-pip-version-check botocore==1.45.8
cd "$place"
AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=testsecret python/bin/python - <<'END'
import os
import pathlib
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


def read_after_flipping_a_bit(size):
    content = os.urandom(size)
    s3.put_object(Bucket="example", Key=str(size), Body=content)
    sample = content[5000:5032]
    (volume,) = [path for path in pathlib.Path().glob("*.dat") if sample in path.read_bytes()]
    with open(volume, "r+b") as file:
        file.seek(volume.read_bytes().index(sample))
        file.write(bytes([sample[0] ^ 1]))
    try:
        received = s3.get_object(Bucket="example", Key=str(size))["Body"].read()
    except (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
        return "the download fails"
    return "correct bytes" if received == content else "wrong bytes"


server = subprocess.Popen(["seaweedfs/bin/weed", "server", "-s3", *options], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    create_bucket()
    small = read_after_flipping_a_bit(20_000)
    large = read_after_flipping_a_bit(3_000_000)
finally:
    server.kill()
    server.wait()
print(f"20 kB: {small}; 3 MB: {large}")
assert (small, large) == ("the download fails", "wrong bytes"), "SeaweedFS behaves differently now"
END
